using static System.FormattableString;

namespace KvStore.Load;

/// <summary>
/// Checks that each API server's watch gets every change of one resource once and in order, and measures the delay. A
/// change is registered before it is sent, because its event may arrive before the write's response. It is removed when
/// the writer and all watches have reported it. Thread-safe.
/// </summary>
internal sealed class ChangeLedger(Func<long, string> nameOf, KubernetesTally tally)
{
    private const int Watches = KubernetesModel.ApiServers;

    // Bits of OpenChange.Reporters: one for each watch that has reported the change, and one for its writer.
    private const int Writer = 1 << Watches;
    private const int Everyone = (Writer << 1) - 1;

    private readonly Lock _lock = new();
    private readonly Dictionary<ChangeId, OpenChange> _open = [];
    private readonly long[] _reached = new long[Watches];
    private readonly List<(int Watch, long After, long Before)> _compacted = [];

    /// <summary>The revision up to which a watch claims to have sent everything.</summary>
    public long Reached(int watch) => Volatile.Read(ref _reached[watch]);

    /// <param name="change">The write.</param>
    /// <param name="due">When the write was due. The latency of its events counts from then.</param>
    public void OnSending(ChangeId change, long due)
    {
        lock (_lock)
            _open[change] = new OpenChange(due, Position: default, Reporters: 0);
    }

    public void OnAcknowledged(ChangeId change, ChangePosition position)
    {
        lock (_lock)
            Report(change, _open[change], Writer, position);
    }

    public void OnEvent(int watch, ChangeId change, ChangePosition position)
    {
        lock (_lock)
        {
            var isLate = position.Revision <= _reached[watch];
            if (!_open.TryGetValue(change, out var open))
            {
                var isRepeat = isLate && change.Stamp != ObjectValues.Damaged;
                Found(
                    isRepeat ? FaultKind.DoubledEvent : FaultKind.WrongEvent,
                    change,
                    position,
                    isRepeat ? "came again" : "matches no write"
                );
            }
            else if ((open.Reporters & (1 << watch)) != 0)
            {
                Found(FaultKind.DoubledEvent, change, position, "came again");
            }
            else
            {
                if (isLate)
                    Found(
                        FaultKind.ReorderedEvent,
                        change,
                        position,
                        Invariant($"came after revision {_reached[watch]}")
                    );
                tally.Record(Timed.Event, open.Due);
                Report(change, open, 1 << watch, position);
            }

            Advance(watch, position.Revision);
        }
    }

    public void OnProgress(int watch, long revision)
    {
        lock (_lock)
            Advance(watch, revision);
    }

    /// <summary>
    /// Records that a watch's events before this revision were compacted. They do not count as missing, because the
    /// server reported it; the call counts as failed.
    /// </summary>
    public void OnCompacted(int watch, long revision)
    {
        lock (_lock)
        {
            _compacted.Add((watch, _reached[watch], revision));
            Advance(watch, revision - 1);
        }
    }

    /// <summary>
    /// Reports each event whose watch has passed its revision without delivering it. Call this once, at the end.
    /// </summary>
    public void FindMissing()
    {
        lock (_lock)
        {
            // Skip changes that neither writer nor watch has reported: those writes failed without effect.
            foreach (var (change, open) in _open.Where(static each => each.Value.Reporters != 0))
            {
                for (var watch = 0; watch < Watches; watch++)
                {
                    if ((open.Reporters & (1 << watch)) == 0 && HasPassed(watch, open.Position.Revision))
                        Found(
                            FaultKind.MissingEvent,
                            change,
                            open.Position,
                            Invariant($"never came to API server {watch + 1}")
                        );
                }
            }
        }
    }

    private bool HasPassed(int watch, long revision) =>
        revision <= _reached[watch]
        && !_compacted.Exists(gap => gap.Watch == watch && revision > gap.After && revision < gap.Before);

    private void Report(ChangeId change, OpenChange open, int reporter, ChangePosition position)
    {
        if (open.Reporters == 0)
            open = open with { Position = position };
        else if (position != open.Position)
            Found(
                FaultKind.WrongEvent,
                change,
                position,
                Invariant(
                    $"follows revision {position.Previous}, but was also reported at {open.Position.Revision} after {open.Position.Previous}"
                )
            );
        if ((open.Reporters | reporter) == Everyone)
            _open.Remove(change);
        else
            _open[change] = open with { Reporters = open.Reporters | reporter };
    }

    private void Advance(int watch, long revision) =>
        Volatile.Write(ref _reached[watch], Math.Max(_reached[watch], revision));

    private void Found(FaultKind fault, ChangeId change, ChangePosition position, string what) =>
        tally.Found(fault, Invariant($"the event of {nameOf(change.Number)} at revision {position.Revision} {what}"));

    private readonly record struct OpenChange(long Due, ChangePosition Position, int Reporters);
}

/// <summary>Identifies a write by what its event contains: the object, and the stamp of the value.</summary>
internal readonly record struct ChangeId(long Number, long Stamp)
{
    /// <summary>A delete needs no stamp, because an object is deleted only once.</summary>
    public static ChangeId OfDelete(long number) => new(number, Stamp: -1);
}

/// <summary>The revision of a change, and the mod revision of the key before it. Previous is 0 for a new key.</summary>
internal readonly record struct ChangePosition(long Revision, long Previous);
