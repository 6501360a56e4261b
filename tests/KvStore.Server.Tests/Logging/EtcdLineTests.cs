using KvStore.Grpc.Testing;
using KvStore.Primitives;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests that KvStore logs etcd's line for the same event, because alerts and runbooks search for those lines.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class EtcdLineTests
{
    private readonly RecordingLogger _logger = new();

    [Fact]
    public void Leader_WithoutAQuorum()
    {
        new TraceLog(_logger).Emit(new TraceEvent(TraceKind.SteppedDownWithoutQuorum, 7));
        _logger
            .Lines.Select(static line => line.Text)
            .Should()
            .Equal("Warning: stepped down to follower since quorum is not active term=7");
    }

    [Fact]
    public void Snapshots_AndCompactions()
    {
        var log = new TraceLog(_logger);
        log.Emit(new TraceEvent(TraceKind.SnapshotReceiveStarted, 0xb, 300));
        log.Emit(new TraceEvent(TraceKind.SnapshotReceiveFinished, 300, 4096, Detail: ""));
        log.Emit(new TraceEvent(TraceKind.SnapshotReceiveFinished, 400, 7, Detail: "stalled"));
        log.Emit(new TraceEvent(TraceKind.SnapshotSendStarted, 0xb, 300));
        log.Emit(new TraceEvent(TraceKind.SnapshotSendFinished, 0xb, 300, Detail: ""));
        log.Emit(new TraceEvent(TraceKind.CompactionFinished, 9, 7));
        _logger
            .Lines.Select(static line => line.Text)
            .Should()
            .Equal(
                "Information: receiving database snapshot remote-snapshot-sender-id=b incoming-snapshot-index=300",
                "Information: received and saved database snapshot incoming-snapshot-index=300 incoming-snapshot-size-bytes=4096",
                "Warning: failed to save incoming database snapshot incoming-snapshot-index=400 incoming-snapshot-size-bytes=7 error=stalled",
                "Information: sending database snapshot snapshot-index=300 remote-peer-id=b",
                "Information: sent database snapshot snapshot-index=300 remote-peer-id=b",
                "Information: finished scheduled compaction compact-revision=9 removed=7"
            );
    }

    [Fact]
    public async Task Member_ThatCompactsByItself_AndIsSlow()
    {
        using var folder = new TestFolder();
        using var member = ServerProcess.OneMember(
            Checkout.Server,
            folder.Combine("data"),
            "--auto-compaction-retention",
            "1s",
            "--warning-apply-duration",
            "1ns"
        );
        member.Start();
        await member.UntilReadyAsync();
        using var http = new HttpClient();
        using var patience = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        await Until.TrueAsync(
            async () =>
            {
                if (member.Process.Errors.Contains("\"completed auto periodic compaction\"", StringComparison.Ordinal))
                    return true;
                using var put = new StringContent("""{"key":"YQ=="}""");
                using var answer = await http.PostAsync(
                    new Uri($"http://{member.Endpoint}/v3/kv/put"),
                    put,
                    patience.Token
                );
                return false;
            },
            interval: TimeSpan.FromMilliseconds(100),
            cancellationToken: patience.Token
        );

        using var range = new StringContent("""{"key":"Yg=="}""");
        using var found = await http.PostAsync(new Uri($"http://{member.Endpoint}/v3/kv/range"), range, patience.Token);
        await member.TerminateAsync();
        var slow = member
            .Process.Errors.Split('\n')
            .Where(line => line.Contains("\"apply request took too long\"", StringComparison.Ordinal))
            .ToList();
        slow.Should().ContainMatch("""*"put:<key:\"a\" >"*""");
        slow.Should().ContainMatch("""*"key:\"b\" "*""").Which.Should().Contain("\"read-only range \"");
    }
}
