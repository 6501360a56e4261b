// The whole project is in the e2e tier, because the fault injector that it tests takes long to compile.
[assembly: Trait("Tier", "e2e")]
