// These tests check the load generators and benchmarks, which take long to compile.
[assembly: Trait("Tier", "e2e")]
