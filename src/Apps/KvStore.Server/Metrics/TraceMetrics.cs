using System.Collections.Concurrent;
using KvStore.Api;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Server;

/// <summary>
/// Counts the trace events of KvStore.Core and passes them on. Core has no clock, so this type times long operations
/// from their begin and end events. Called by any lane (node thread).
/// </summary>
internal sealed class TraceMetrics(ITraceSink next, TimeProvider time) : ITraceSink
{
    private static readonly double[] _snapshotSeconds = Histogram.Exponential(0.1, 2, 10);

    private readonly ApplyTimes _applied = new(time);
    private readonly CompactionTimes _compactions = new(time);
    private readonly Histogram _leaseSeconds = new(MetricTable.LeaseTtlTotal, Histogram.Exponential(1, 2, 24));
    private readonly Histogram _snapshotSaved = new(MetricTable.SnapDbSaveTotalDurationSeconds, _snapshotSeconds);
    private readonly ConcurrentDictionary<MemberId, Transfers> _sends = new();
    private readonly ConcurrentDictionary<MemberId, Transfers> _receipts = new();

    // The sender of each incoming snapshot, by the snapshot's log index, because the SnapshotReceiveFinished event has
    // the index but not the sender.
    private readonly ConcurrentDictionary<ulong, MemberId> _senders = new();
    private long _logBytes;
    private long _versionsRemoved;
    private long _lastCompaction;
    private long _leasesExpired;
    private long _scrubs;
    private long _snapshotsToInstall;

    /// <summary>Called with the time and the bytes of each applied command.</summary>
    public Action<TimeSpan, ReadOnlyMemory<byte>>? OnApplied { get; init; }

    /// <summary>Notified when apply batches begin and end. Null if the member records no calls.</summary>
    public StageClock? Stages { get; init; }

    public void Emit(in TraceEvent traceEvent)
    {
        switch (traceEvent.Kind)
        {
            case TraceKind.WalSynced:
                Interlocked.Add(ref _logBytes, (long)traceEvent.B);
                break;
            case TraceKind.ApplyStarted:
                _applied.Begin();
                Stages?.OnApplyStarted();
                break;
            case TraceKind.Applied:
                Stages?.OnApplied();
                break;
            case TraceKind.EntryApplied:
                var took = _applied.OnApplied((CommandKind)traceEvent.A, traceEvent.B != 0);
                OnApplied?.Invoke(took, traceEvent.Data);
                Stages?.OnEntryApplied();
                break;
            case TraceKind.LeaseGranted:
                _leaseSeconds.Observe((double)traceEvent.B);
                break;
            case TraceKind.CompactionStarted:
                _compactions.Begin();
                break;
            case TraceKind.CompactionStepStarted:
                _compactions.BeginStep();
                break;
            case TraceKind.CompactionStepFinished:
                _compactions.EndStep();
                break;
            case TraceKind.CompactionFinished:
                _compactions.End();
                Interlocked.Add(ref _versionsRemoved, (long)traceEvent.B);
                Interlocked.Exchange(ref _lastCompaction, time.GetUtcNow().ToUnixTimeSeconds());
                break;
            case TraceKind.StoreScrubbed:
                Interlocked.Increment(ref _scrubs);
                break;
            case TraceKind.LeaseExpired:
                Interlocked.Increment(ref _leasesExpired);
                break;
            case TraceKind.SnapshotSendStarted:
                SendsTo(new MemberId(traceEvent.A)).Begin(time.GetTimestamp());
                break;
            case TraceKind.SnapshotSendFinished:
                SendsTo(new MemberId(traceEvent.A)).End(string.IsNullOrEmpty(traceEvent.Detail), time);
                break;
            case TraceKind.SnapshotReceiveStarted:
                _senders[traceEvent.B] = new MemberId(traceEvent.A);
                ReceiptsFrom(new MemberId(traceEvent.A)).Begin(time.GetTimestamp());
                break;
            case TraceKind.SnapshotReceiveFinished when _senders.TryRemove(traceEvent.A, out var from):
                EndReceipt(ReceiptsFrom(from), string.IsNullOrEmpty(traceEvent.Detail));
                break;
            case TraceKind.SnapshotInstalled:
                Interlocked.Exchange(ref _snapshotsToInstall, 0);
                break;
        }

        next.Emit(traceEvent);
    }

    public void WriteTo(PrometheusText text)
    {
        text.Only(MetricTable.DiskWalWriteBytesTotal, Interlocked.Read(ref _logBytes));
        text.Only(MetricTable.MvccDbCompactionKeysTotal, Interlocked.Read(ref _versionsRemoved));
        text.Only(MetricTable.MvccDbCompactionLast, Interlocked.Read(ref _lastCompaction));
        text.Only(MetricTable.ServerLeaseExpiredTotal, Interlocked.Read(ref _leasesExpired));
        text.Only(MetricTable.StoreScrubsTotal, Interlocked.Read(ref _scrubs));
        text.Only(MetricTable.ServerSnapshotApplyInProgressTotal, Interlocked.Read(ref _snapshotsToInstall));
        _applied.WriteTo(text);
        _compactions.WriteTo(text);
        _leaseSeconds.WriteFamilyTo(text);
        _snapshotSaved.WriteFamilyTo(text);
        var sends = InOrder(_sends);
        Write(text, MetricTable.NetworkSnapshotSendInflightsTotal, sends, static each => each.InFlight);
        Write(text, MetricTable.NetworkSnapshotSendSuccess, sends, static each => each.Successes);
        Write(text, MetricTable.NetworkSnapshotSendFailures, sends, static each => each.Failures);
        WriteDurations(text, MetricTable.NetworkSnapshotSendTotalDurationSeconds, sends);
        var receipts = InOrder(_receipts);
        Write(text, MetricTable.NetworkSnapshotReceiveInflightsTotal, receipts, static each => each.InFlight);
        Write(text, MetricTable.NetworkSnapshotReceiveSuccess, receipts, static each => each.Successes);
        Write(text, MetricTable.NetworkSnapshotReceiveFailures, receipts, static each => each.Failures);
        WriteDurations(text, MetricTable.NetworkSnapshotReceiveTotalDurationSeconds, receipts);
    }

    private void EndReceipt(Transfers receipt, bool succeeded)
    {
        var took = receipt.End(succeeded, time);
        if (!succeeded)
            return;
        _snapshotSaved.Observe(took);
        Interlocked.Exchange(ref _snapshotsToInstall, 1);
    }

    private Transfers SendsTo(MemberId peer) =>
        _sends.GetOrAdd(peer, static to => new(MetricTable.NetworkSnapshotSendTotalDurationSeconds, $"To=\"{to}\""));

    private Transfers ReceiptsFrom(MemberId peer) =>
        _receipts.GetOrAdd(peer, static from =>
            new(MetricTable.NetworkSnapshotReceiveTotalDurationSeconds, $"From=\"{from}\"")
        );

    private static Transfers[] InOrder(ConcurrentDictionary<MemberId, Transfers> all) =>
        [.. all.ToArray().OrderBy(entry => entry.Key.Value).Select(entry => entry.Value)];

    private static void Write(PrometheusText text, Metric metric, Transfers[] transfers, Func<Transfers, long> value)
    {
        text.Family(metric);
        foreach (var transfer in transfers)
            text.Sample(transfer.Label, value(transfer));
    }

    private static void WriteDurations(PrometheusText text, Metric metric, Transfers[] transfers)
    {
        text.Family(metric);
        foreach (var transfer in transfers)
            transfer.Durations.WriteTo(text);
    }

    /// <summary>Counts the snapshot transfers to or from one member, which run one at a time.</summary>
    private sealed class Transfers(Metric durations, string label)
    {
        private long _began;
        private long _inFlight;
        private long _successes;
        private long _failures;

        public string Label => label;

        public Histogram Durations { get; } = new(durations, _snapshotSeconds, label);

        public long InFlight => Interlocked.Read(ref _inFlight);

        public long Successes => Interlocked.Read(ref _successes);

        public long Failures => Interlocked.Read(ref _failures);

        public void Begin(long now)
        {
            Interlocked.Exchange(ref _began, now);
            Interlocked.Exchange(ref _inFlight, 1);
        }

        public TimeSpan End(bool succeeded, TimeProvider time)
        {
            var took = time.GetElapsedTime(Interlocked.Read(ref _began));
            Interlocked.Exchange(ref _inFlight, 0);
            Interlocked.Increment(ref succeeded ? ref _successes : ref _failures);
            Durations.Observe(took);
            return took;
        }
    }
}
