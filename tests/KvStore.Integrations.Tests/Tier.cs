// These tests start .NET's hosts, which takes seconds for each.
[assembly: Trait("Tier", "e2e")]
