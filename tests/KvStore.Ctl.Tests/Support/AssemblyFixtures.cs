using KvStore.Testing;

// This member is shared by all tests that neither compact it nor stop it.
[assembly: AssemblyFixture(typeof(OneMember))]
