using Google.Protobuf;
using KvStore.EtcdFormat;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;
using SortOrder = KvStore.Protocol.Etcd.RangeRequest.Types.SortOrder;
using SortTarget = KvStore.Protocol.Etcd.RangeRequest.Types.SortTarget;

namespace KvStore.Ctl;

/// <summary>
/// Answers `get --snapshot` and `export --snapshot` from a file, as a member with the same data would.
/// </summary>
internal sealed class SnapshotRange(SnapshotKeys keys, RangeRequest request, SortSpace space) : IDisposable
{
    /// <summary>
    /// Without a temporary file, one pass over the snapshot may use this many times <see cref="SortSpace.RunBytes"/>.
    /// By default, that holds about 100,000 Kubernetes keys.
    /// </summary>
    private const int RunsInPass = 3;

    private readonly SnapshotKeySorter _byKey = new(space)
    {
        IsDescending = request is { SortTarget: SortTarget.Key, SortOrder: SortOrder.Descend },
    };
    private readonly SnapshotKeySorter _byTarget = new(space)
    {
        IsDescending = request.SortOrder == SortOrder.Descend,
        MayStayInMemory = true,
    };
    private IEnumerable<SnapshotKey> _sorted = [];
    private long _count;

    public static Flag<string> FileFlag =>
        Flag.Text("--snapshot", "", "Read this snapshot file instead of asking a server");
    public static Flag<bool> SkipHashCheckFlag =>
        Flag.Boolean("--skip-hash-check", "With --snapshot, read the file even if its hash does not match");
    public static Flag[] Flags => [FileFlag, SkipHashCheckFlag];

    public SnapshotKeys Keys => keys;

    public Revision At => request.Revision > 0 ? new Revision(request.Revision) : keys.Latest;

    /// <summary>The pairs of the range, in the order of the request.</summary>
    public IEnumerable<KeyValue> Pairs => _sorted.Select(PairOf);

    public static void Print(Invocation call, RangeRequest request, Printer printer) => With(call, request, range =>
        {
            // On a terminal, the progress line would mix with the keys.
            if (call.Environment.PrintsToTerminal)
                range.PrintWith(printer);
            else
                call.Progress.While(() => range.PrintWith(printer), range.Progress);
            return true;
        });

    /// <summary>Opens the file of --snapshot for `read`, if it can answer the request.</summary>
    public static T With<T>(Invocation call, RangeRequest request, Func<SnapshotRange, T> read)
    {
        if (request.Key.IsEmpty)
            throw CtlException.Failure(EtcdErrors.EmptyKey.Text);
        var path = call.Value(FileFlag);
        return SnapshotReading.With(call, path, "open", (source, file) =>
        {
            var keys = call.Progress.While(() => Open(call, source, path), file.Progress);
            if (request.Revision > keys.Latest.Value)
                throw CtlException.Failure(EtcdErrors.FutureRevision.Text);
            if (request.Revision > 0 && request.Revision < keys.Compacted.Value)
                throw CtlException.Failure(EtcdErrors.Compacted.Text);
            using var range = new SnapshotRange(keys, request, call.Environment.SortSpace);
            call.Progress.While(() => range.Sort(call.Stopping), file.Progress);
            return read(range);
        });
    }

    public void Dispose()
    {
        _byKey.Dispose();
        _byTarget.Dispose();
    }

    private static SnapshotKeys Open(Invocation call, SnapshotSource source, string path)
    {
        // The database file of a stopped etcd has no hash.
        if (source.HasSum && !call.Value(SkipHashCheckFlag))
            SnapshotReading.CheckSum(source, path, remedy: "--skip-hash-check reads it anyway");
        return new SnapshotKeys(source);
    }

    private string Progress() => $"keys found: {Rows.Number(Volatile.Read(ref _count))}";

    private void PrintWith(Printer printer)
    {
        // These formats print no key count, so they can stop at the limit.
        var needsCount = printer is not (SimplePrinter or DecodingPrinter);
        var left = request.Limit > 0 ? request.Limit : long.MaxValue;
        printer.BeginGet(new ResponseHeader { Revision = keys.Latest.Value });
        foreach (var key in _sorted)
        {
            if (--left >= 0)
                printer.GetPairs([PairOf(key)]);
            else if (!needsCount)
                break;
        }

        printer.EndGet(more: left < 0, _count);
    }

    private void Sort(CancellationToken stopping)
    {
        _sorted = Filtered(InKeyOrder(), stopping);
        if (request.SortTarget == SortTarget.Key)
            return;
        foreach (var key in _sorted)
        {
            if (request.SortTarget == SortTarget.Value)
                _byTarget.Add(keys.ValueOf(key), key);
            else
                _byTarget.Add(SortNumberOf(key), key);
        }

        _sorted = _byTarget.Read();
    }

    private long SortNumberOf(SnapshotKey key) =>
        request.SortTarget switch
        {
            SortTarget.Create => key.CreateRevision,
            SortTarget.Mod => key.Modified.Main.Value,
            _ => key.Version,
        };

    private IEnumerable<SnapshotKey> InKeyOrder()
    {
        var first = request.Key.ToByteArray();
        var end = request.RangeEnd.ToByteArray();
        try
        {
            foreach (var version in keys.Versions(first, end, At))
                _byKey.Add(version.Key, version);
            return KeyVersions.LastOfEach(_byKey.Read(), static key => key.Key).Where(static key => !key.IsDeleted);
        }
        catch (CtlException noRoom) when (noRoom.Code == ExitCode.Io)
        {
            _byKey.Dispose();
            return keys.Find(first, end, At, _byKey.IsDescending, RunsInPass * space.RunBytes);
        }
    }

    /// <summary>Counts all keys of the range, and returns those that pass the filters.</summary>
    private IEnumerable<SnapshotKey> Filtered(IEnumerable<SnapshotKey> found, CancellationToken stopping)
    {
        // As in etcd, with a sort target but no order, only the first limit + 1 keys are sorted.
        var isLimited =
            request is
            {
                Limit: > 0,
                SortOrder: SortOrder.None,
                MinModRevision: 0,
                MaxModRevision: 0,
                MinCreateRevision: 0,
                MaxCreateRevision: 0
            };
        foreach (var key in found)
        {
            stopping.ThrowIfCancellationRequested();
            var isWithinLimit = _count <= request.Limit || !isLimited;
            _count++;
            var passesFilters =
                IsWithin(key.Modified.Main.Value, request.MinModRevision, request.MaxModRevision)
                && IsWithin(key.CreateRevision, request.MinCreateRevision, request.MaxCreateRevision);
            if (isWithinLimit && !request.CountOnly && passesFilters)
                yield return key;
        }

        static bool IsWithin(long revision, long min, long max) =>
            (min == 0 || revision >= min) && (max == 0 || revision <= max);
    }

    private KeyValue PairOf(SnapshotKey key) =>
        new()
        {
            Key = UnsafeByteOperations.UnsafeWrap(key.Key),
            CreateRevision = key.CreateRevision,
            ModRevision = key.Modified.Main.Value,
            Version = key.Version,
            Value = request.KeysOnly ? ByteString.Empty : UnsafeByteOperations.UnsafeWrap(keys.ValueOf(key)),
            Lease = key.Lease,
        };
}
