// These tests are in the e2e tier, because each takes seconds to start a .NET host.
[assembly: Trait("Tier", "e2e")]
