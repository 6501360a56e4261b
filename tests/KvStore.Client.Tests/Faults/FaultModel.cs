using System.Collections.Concurrent;
using KvStore.Grpc;
using KvStore.Primitives;

namespace KvStore.Client.Tests;

/// <summary>
/// Records the results that callers got while links failed, and checks them against the store's history. The class is
/// thread-safe.
/// </summary>
internal sealed class FaultModel
{
    private readonly ConcurrentDictionary<Change, (Outcome Outcome, Revision At)> _writes = [];
    private readonly ConcurrentQueue<WatchRecord> _watches = [];
    private readonly Dictionary<string, (Revision Fence, CancellationToken? Lost)> _holders = [];
    private readonly ConcurrentDictionary<string, int> _counts = [];

    private enum Outcome
    {
        Done,
        NotDone,
        Unknown,
    }

    public int this[string what] => _counts.GetValueOrDefault(what);

    public void Count(string what) => _counts.AddOrUpdate(what, 1, static (_, count) => count + 1);

    /// <summary>
    /// Runs a write, and classifies it as done, not done or unknown, as the manual's example does. No other write may
    /// make the same change. Returns the revision, or null if the write was not acknowledged.
    /// </summary>
    public async Task<Revision?> WriteAsync(Change change, Func<Task<Revision>> write)
    {
        var outcome = Outcome.Unknown;
        var at = Revision.Zero;
        try
        {
            at = await write();
            outcome = Outcome.Done;
        }
        catch (GrpcException failure)
        {
            outcome =
                failure.Code is StatusCode.Unavailable or StatusCode.DeadlineExceeded && !failure.NeverSent
                    ? Outcome.Unknown
                    : Outcome.NotDone;
        }
        catch (OperationCanceledException)
        {
            Count("cancelled");
        }

        _writes.TryAdd(change, (outcome, at)).Should().BeTrue();
        Count(outcome.ToString());
        return outcome == Outcome.Done ? at : null;
    }

    public void OnAcquired(string name, Revision fence, CancellationToken lost)
    {
        lock (_holders)
        {
            var before = _holders.GetValueOrDefault(name);
            (before.Lost?.IsCancellationRequested ?? true)
                .Should()
                .BeTrue($"{name} is still held with the fence {before.Fence}");
            fence.Should().BeGreaterThan(before.Fence);
            _holders[name] = (fence, lost);
        }

        Count(name);
    }

    public void OnReleasing(string name, Revision fence)
    {
        lock (_holders)
        {
            if (_holders[name].Fence == fence)
                _holders[name] = (fence, null);
        }
    }

    public WatchRecord OnWatching(Revision from)
    {
        var record = new WatchRecord(from);
        _watches.Enqueue(record);
        Count("watches");
        return record;
    }

    /// <param name="history">All changes of the watched keys, in order.</param>
    public void Check(List<(Revision At, Change Change)> history)
    {
        var applied = history.ToLookup(static entry => entry.Change, static entry => entry.At);
        applied.Where(group => !_writes.ContainsKey(group.Key)).Should().BeEmpty("nobody wrote them");
        var wrong = _writes.Where(write =>
            write.Value.Outcome switch
            {
                Outcome.Done => !applied[write.Key].SequenceEqual([write.Value.At]),
                Outcome.NotDone => applied.Contains(write.Key),
                _ => applied[write.Key].Count() > 1,
            }
        );
        wrong
            .Select(write => $"{write.Key}: told {write.Value}, applied at [{string.Join(' ', applied[write.Key])}]")
            .Should()
            .BeEmpty();

        // Each write changes one watched key, so each revision occurs only once in this list.
        var revisions = history.ConvertAll(static entry => entry.At.Value);
        foreach (var watch in _watches)
        {
            var first = revisions.BinarySearch(watch.From.Value) is var found && found >= 0 ? found : ~found;
            var expected = history.Skip(first).TakeWhile(entry => entry.At.Value <= watch.UpTo.Value);
            expected
                .SequenceEqual(watch.Events)
                .Should()
                .BeTrue($"the watch from {watch.From} to {watch.UpTo} must have each change once");
        }
    }

    public override string ToString() =>
        string.Join(
            ", ",
            _counts.OrderBy(static count => count.Key).Select(static count => $"{count.Key} {count.Value}")
        );
}

internal readonly record struct Change(WatchEventKind Kind, string Key);

internal sealed class WatchRecord(Revision from)
{
    public Revision From => from;

    /// <summary>The watch claims to have delivered all changes up to this revision.</summary>
    public Revision UpTo { get; private set; }

    public List<(Revision At, Change Change)> Events { get; } = [];

    public void Add(WatchBatch batch)
    {
        Events.AddRange(
            batch.Events.Select(static change =>
                (change.Entry.ModRevision, new Change(change.Kind, change.Key.ToString()))
            )
        );
        UpTo = new Revision(Math.Max(UpTo.Value, batch.Revision.Value));
    }
}
