using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using NSubstitute;

namespace KvStore.Client.Tests;

/// <summary>Checks that a mocking library can mock the client's interfaces.</summary>
public sealed class MockTests
{
    private readonly IKvClient _client = Substitute.For<IKvClient>();

    [Fact]
    public async Task Transaction_OnAMock_ReturnsWhatWasSetUp()
    {
        var entry = new KvEntry("job", "other", new Revision(2), new Revision(2), 1, LeaseId.None);
        var read = new OperationResult { Range = new RangeResult([entry], 1, false, new Revision(2)) };
        _client
            .Kv.CommitAsync(Arg.Is<Transaction>(sent => sent.ToRequest().Compare.Count == 1))
            .Returns(new TransactionOutcome(false, new Revision(2), [read]));

        var claim = await _client
            .Kv.Transaction()
            .If(Condition.Missing("job"))
            .Else(Operation.Get("job"))
            .CommitAsync();
        claim.Results[0].Entry.Should().BeSameAs(entry);
    }

    [Fact]
    public async Task HealthCheck_WithARaisedAlarm_IsDegraded()
    {
        _client
            .Maintenance.StatusAsync()
            .ReturnsForAnyArgs(new StatusResponse { Errors = { "memberID:171 alarm:NOSPACE " } });
        await using var services = new ServiceCollection()
            .AddLogging()
            .AddSingleton(_client)
            .AddHealthChecks()
            .AddKvStore()
            .Services.BuildServiceProvider();
        var entry = (await services.GetRequiredService<HealthCheckService>().CheckHealthAsync()).Entries["kvstore"];
        (entry.Status, entry.Description)
            .Should()
            .Be((HealthStatus.Degraded, "alarms are raised: Nospace on member ab"));
    }

    [Fact]
    public void EveryResult_CanBeMadeOutsideTheClient()
    {
        var seen = new HashSet<Type>();
        void Visit(Type type)
        {
            Array.ForEach(type.GenericTypeArguments, Visit);
            if (type.Assembly == typeof(IKvClient).Assembly && seen.Add(type))
                Array.ForEach(type.GetMethods().Where(static method => !method.IsStatic).ToArray(), method =>
                    Visit(method.ReturnType)
                );
        }

        Visit(typeof(IKvClient));
        seen.Should().Contain([typeof(ILeadership), typeof(OperationResult), typeof(WatchEvent)]);
        seen.Where(static type => type.IsClass && type.GetConstructors().Length == 0)
            .Should()
            .Equal([typeof(Condition)], "it has factory methods");
    }
}
