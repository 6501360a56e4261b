using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// Reads all of the member's store from the disk, in steps, to find damage while the peers still have sound copies.
/// Owned by the Background lane.
/// </summary>
/// <remarks>
/// A usual pass pauses between its steps, and saves its position, so that a member that often restarts gets round, too.
/// After a failed read, a quick pass begins at the start of the store, and takes a step at each tick. Either pass stays
/// at a step that fails, and tries that step again from time to time. So the end of a pass shows that the store is
/// sound.
/// </remarks>
internal sealed class StoreScrub(NodeOptions options, IFileSystem files, KnownDamage damage, ITraceSink trace)
{
    /// <summary>A position is cut to this length in its file. A shorter position only repeats some reads.</summary>
    private const int SavedBytesMax = 1024;

    /// <summary>
    /// The steps of a pass are planned for this part of the interval, by the size of the store's files. The rest is for
    /// the data that compression hides.
    /// </summary>
    private const int PlannedPassesPerInterval = 4;

    /// <summary>The longest pause between two steps, and the pause after a step that has failed.</summary>
    private static readonly TimeSpan _pauseMax = TimeSpan.FromSeconds(10);

    private static readonly Instant _never = new(long.MaxValue);

    /// <summary>Null until the saved position has been read.</summary>
    private byte[]? _position;
    private Instant? _passBegan;
    private Instant? _due;
    private bool _isQuick;

    /// <summary>The time of the next step.</summary>
    public Instant Due => _due ?? default;

    public void OnTick(OpenStore store, Instant now)
    {
        if (!_isQuick && damage.TryBeginCheck())
            BeginQuickPass(now);
        _due ??= options.ScrubInterval is null ? _never : now + PauseFor(store);
        if (now < _due)
            return;
        _position ??= LoadPosition(store);
        _passBegan ??= now;
        try
        {
            _position = store.Store.Scrub(_position, options.ScrubStepBytes);
        }
        catch (StorageException failed)
        {
            if (failed.MayBeDamage)
                damage.Record(store.Path, failed, isOfScrub: true);
            _due = now + _pauseMax;
            return;
        }

        if (_position is null)
            EndPass(store, now);
        else
            _due = _isQuick ? now : now + PauseFor(store);
        SavePosition(store);
    }

    private void BeginQuickPass(Instant now)
    {
        _isQuick = true;
        _position = [];
        _passBegan = now;
        _due = now;
    }

    private void EndPass(OpenStore store, Instant now)
    {
        var began = _passBegan!.Value;
        // A read that has failed meanwhile may have met damage behind the position, so it gets a pass of its own.
        var isCleared = damage.Cause is not null && !damage.NeedsCheck;
        if (isCleared)
            damage.Clear();
        trace.Emit(new TraceEvent(TraceKind.StoreScrubbed, (ulong)(now - began).Ticks, isCleared ? 1UL : 0));
        _isQuick = false;
        _position = [];
        _passBegan = null;
        _due = _never;
        if (options.ScrubInterval is not { } interval)
            return;
        var afterPause = now + PauseFor(store);
        _due = began + interval > afterPause ? began + interval : afterPause;
    }

    private TimeSpan PauseFor(OpenStore store)
    {
        var steps = 1 + (store.Store.Sizes.TotalBytes / options.ScrubStepBytes);
        var pause = options.ScrubInterval!.Value / (PlannedPassesPerInterval * steps);
        return pause < _pauseMax ? pause : _pauseMax;
    }

    private static string PathOf(OpenStore store) => store.Path + "/scrub-position";

    /// <summary>Any bytes are a position, so a damaged file only makes one pass incomplete.</summary>
    private byte[] LoadPosition(OpenStore store)
    {
        try
        {
            using var file = files.Open(PathOf(store));
            var bytes = new byte[SavedBytesMax];
            return bytes[..file.ReadAt(0, bytes)];
        }
        catch (StorageException)
        {
            return [];
        }
    }

    private void SavePosition(OpenStore store)
    {
        try
        {
            using var file = files.Create(PathOf(store));
            file.WriteAt(0, _position.AsSpan(0, Math.Min(_position!.Length, SavedBytesMax)));
        }
        catch (StorageException)
        {
            // Without the file, as on a full disk, the next process begins a new pass.
        }
    }
}
