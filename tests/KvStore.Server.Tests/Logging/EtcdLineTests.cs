using KvStore.Api;
using KvStore.PeerTransport;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Testing;
using Serilog;
using Serilog.Core;
using Serilog.Events;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests that KvStore logs etcd's line for the same event, because alerts and runbooks search for those lines.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class EtcdLineTests : ILogEventSink
{
    private readonly List<string> _lines = [];

    void ILogEventSink.Emit(LogEvent logEvent) =>
        _lines.Add(
            $"{logEvent.RenderMessage()} {string.Join(' ', logEvent.Properties.OrderBy(field => field.Key, StringComparer.Ordinal).Select(field => $"{field.Key}={field.Value}"))}"
        );

    [Fact]
    public void Peers_ComingAndGoing()
    {
        using var logger = new LoggerConfiguration().WriteTo.Sink(this).CreateLogger();
        var events = PeerLog.Events(logger, new PeerMetrics(), static peer => peer.ToString());
        var peer = new MemberId(0xb);
        events.OnUnreachable!(peer, "refused");
        events.OnConnected!(peer, PeerChannel.Log);
        events.OnDisconnected!(peer, PeerChannel.Log, "EOF");
        _lines
            .Should()
            .Equal(
                "failed to reach the peer URL error=\"refused\" remote-member-id=\"b\"",
                "established TCP streaming connection with remote peer channel=\"Log\" remote-peer-id=\"b\"",
                "lost TCP streaming connection with remote peer channel=\"Log\" error=\"EOF\" remote-peer-id=\"b\""
            );
    }

    /// <summary>
    /// The start script of a widely used etcd container image looks for the "ID mismatch" log lines, and then replaces
    /// the member's data. So KvStore must log the same lines.
    /// </summary>
    [Fact]
    public void Peers_WithOtherIds()
    {
        using var logger = new LoggerConfiguration().WriteTo.Sink(this).CreateLogger();
        var events = PeerLog.Events(logger, new PeerMetrics(), static peer => peer.ToString());
        events.OnRefused!(
            null,
            new MemberId(0xb),
            PeerAnswer.Refuse(PeerRefusal.OtherMember, "member ID mismatch: sent to c, this is a")
        );
        events.OnRefusedByPeer!(
            new MemberId(0xb),
            PeerAnswer.Refuse(PeerRefusal.OtherCluster, "cluster ID mismatch: remote 1, local 2")
        );
        _lines
            .Should()
            .Contain([
                "ignored streaming request; ID mismatch remote-peer-id-from=\"b\"",
                "request sent was ignored by remote peer due to cluster ID mismatch error=\"cluster ID mismatch\" remote-peer-id=\"b\"",
            ]);
    }

    [Fact]
    public void Peer_WithSeveralStreams_BecomesActiveAndInactiveOnce()
    {
        using var logger = new LoggerConfiguration().WriteTo.Sink(this).CreateLogger();
        var events = PeerLog.Events(logger, new PeerMetrics(), static peer => peer.ToString());
        foreach (var channel in Enum.GetValues<PeerChannel>())
            events.OnConnected!(new MemberId(0xb), channel);
        foreach (var channel in Enum.GetValues<PeerChannel>())
            events.OnDisconnected!(new MemberId(0xb), channel, "EOF");
        _lines
            .Where(static line => line.StartsWith("peer became", StringComparison.Ordinal))
            .Should()
            .Equal(
                "peer became active peer-id=\"b\"",
                "peer became inactive (message send to peer failed) error=\"EOF\" peer-id=\"b\""
            );
    }

    [Fact]
    public void Leader_WithoutAQuorum()
    {
        using var logger = new LoggerConfiguration().WriteTo.Sink(this).CreateLogger();
        new TraceLog(logger).Emit(new TraceEvent(TraceKind.SteppedDownWithoutQuorum, 7));
        _lines
            .Should()
            .Equal(
                "stepped down to follower since quorum is not active term=7",
                "stepped down: no answer from a majority for one election timeout term=7"
            );
    }

    [Fact]
    public void FailedProbes_AreLoggedOncePerCause_WhileNoTimePasses()
    {
        using var logger = new LoggerConfiguration().WriteTo.Sink(this).CreateLogger();
        var events = ServiceLog.Events(logger, new FakeTimeProvider());
        HealthFailure[] failures =
        [
            new(HealthCause.Alarm, "NOSPACE"),
            new(HealthCause.NoLeader, ""),
            new(HealthCause.Read, "late"),
        ];
        foreach (var failure in failures.Concat(failures))
            events.OnUnhealthy!(failure, "body");
        const string Error = "/health error failures=1 output=\"body\" status-code=503";
        _lines
            .Should()
            .Equal(
                "serving /health false due to an alarm alarm=\"NOSPACE\"",
                Error,
                "serving /health false; no leader ",
                Error,
                "serving /health false; Range fails error=\"late\"",
                Error
            );
    }

    [Fact]
    public void Snapshots_AndCompactions()
    {
        using var logger = new LoggerConfiguration().WriteTo.Sink(this).CreateLogger();
        var log = new TraceLog(logger);
        log.Emit(new TraceEvent(TraceKind.SnapshotReceiveStarted, 0xb, 300));
        log.Emit(new TraceEvent(TraceKind.SnapshotReceiveFinished, 300, 4096, Detail: ""));
        log.Emit(new TraceEvent(TraceKind.SnapshotReceiveFinished, 400, 7, Detail: "stalled"));
        log.Emit(new TraceEvent(TraceKind.SnapshotSendStarted, 0xb, 300));
        log.Emit(new TraceEvent(TraceKind.SnapshotSendFinished, 0xb, 300, Detail: ""));
        log.Emit(new TraceEvent(TraceKind.CompactionFinished, 9, 7));
        _lines
            .Should()
            .Equal(
                "receiving database snapshot incoming-snapshot-index=300 remote-snapshot-sender-id=\"b\"",
                "received and saved database snapshot incoming-snapshot-index=300 incoming-snapshot-size-bytes=4096",
                "failed to save incoming database snapshot error=\"stalled\" incoming-snapshot-index=400 incoming-snapshot-size-bytes=7",
                "sending database snapshot remote-peer-id=\"b\" snapshot-index=300",
                "sent database snapshot remote-peer-id=\"b\" snapshot-index=300",
                "finished scheduled compaction compact-revision=9 removed=7"
            );
    }

    [Fact]
    public void Compactions_OfTheMemberItself()
    {
        using var logger = new LoggerConfiguration().WriteTo.Sink(this).CreateLogger();
        CompactionLog.ByTime(logger, TimeSpan.FromHours(1))(new Revision(9), TimeSpan.FromMilliseconds(2));
        CompactionLog.ByRevision(logger, 1000)(new Revision(9), TimeSpan.FromMilliseconds(2));
        _lines
            .Should()
            .Equal(
                "completed auto periodic compaction compact-period=\"1h0m0s\" revision=9 took=\"2ms\"",
                "completed auto revision compaction revision=9 revision-compaction-retention=1000 took=\"2ms\""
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
