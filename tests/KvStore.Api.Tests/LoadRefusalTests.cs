using KvStore.Grpc.Testing;
using KvStore.Node;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;

namespace KvStore.Api.Tests;

public sealed class LoadRefusalTests
{
    [Fact]
    public async Task Refusals_AreCountedByCause_AndEachCauseIsToldSeldom()
    {
        var time = new FakeTimeProvider();
        var log = new RecordingLogger();
        var refusals = new LoadRefusals(time, log);
        await using var host = await ApiHost.StartAsync(new ApiOptions { Time = time, Refusals = refusals });
        var put = KvServiceTests.Put("k", "v");
        var range = new RangeRequest { Key = KvServiceTests.Put("k", "").Key };
        var expected = EtcdErrors.TooManyRequests.ToString();

        host.Member.ReadError = Overload.Reads.Error;
        (await host.RefusalAsync("KV/Range", range)).Should().Be(expected);
        host.Member.IsFull = true;
        (await host.RefusalAsync("KV/Put", put)).Should().Be(expected);
        (await host.RefusalAsync("KV/Put", put)).Should().Be(expected);
        time.Advance(Grpc.Server.LogThrottle.Interval);
        (await host.RefusalAsync("KV/Put", put)).Should().Be(expected);

        var told = log.Lines.Select(static line => $"{line["cause"]} {line["refusals"]}");
        told.Should().Equal("waiting_reads 1", "inbox 1", "inbox 3");
        var text = new PrometheusText();
        host.Services.Metrics.WriteTo(text);
        text.ToString()
            .Split('\n')
            .Where(static line =>
                line.StartsWith("kvstore_overload_", StringComparison.Ordinal)
                && !line.EndsWith(" 0", StringComparison.Ordinal)
            )
            .Should()
            .Equal(
                """kvstore_overload_refusals_total{cause="inbox"} 3""",
                """kvstore_overload_refusals_total{cause="waiting_reads"} 1"""
            );
    }

    [Fact]
    public void EveryCause_IsListed_AndFoundByItsError()
    {
        var declared = typeof(Overload).GetFields().Select(static field => (Overload)field.GetValue(null)!).ToList();
        declared.ConvertAll(static overload => Overload.Of(overload.Error)).Should().Equal(declared);
        declared.Select(static overload => overload.Cause).Should().OnlyHaveUniqueItems();
    }
}
