// Most tests wait for processes to start, so several run at once. Tests that measure time or resource use run alone.
[assembly: Xunit.v3.Parallelization(MaxThreads = 3)]
[assembly: AssemblyFixture(typeof(KvStore.Server.Tests.SharedHttpMember))]
