// These tests start etcd's programs.
[assembly: Trait("Tier", "e2e")]
