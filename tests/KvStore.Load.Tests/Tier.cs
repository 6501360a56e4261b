// These tests are in the e2e tier, because the load generators and benchmarks take long to compile.
[assembly: Trait("Tier", "e2e")]
