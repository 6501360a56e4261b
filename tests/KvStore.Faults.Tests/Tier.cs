// These tests check the tool that injects faults, which takes long to compile.
[assembly: Trait("Tier", "e2e")]
