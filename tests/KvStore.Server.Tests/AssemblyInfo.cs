// Most of these tests wait for processes that start. Those that keep times, or look at what a process takes, have the
// machine to themselves.
[assembly: Xunit.v3.Parallelization(MaxThreads = 3)]
[assembly: AssemblyFixture(typeof(KvStore.Server.Tests.SharedHttpMember))]
