using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// Reads all of the member's store from the disk, in steps, to find damage while the peers still have sound copies.
/// Owned by the Background lane.
/// </summary>
/// <remarks>
/// A usual pass pauses between its steps, and saves its position, so that a member that often restarts gets round, too.
/// After a failed read, a quick pass begins at the start of the store, and takes a step at each tick. A pass stays at a
/// step that fails, and tries that step again from time to time. So the end of a pass shows that the store is sound.
/// The scrub rests while another store is fetched, because a bad sector may keep the lane for many seconds.
/// </remarks>
internal sealed class StoreScrub(NodeOptions options, NodePlatform platform, RepairIntake repairs)
{
    /// <summary>A position is cut to this length in its file. A shorter position only repeats some reads.</summary>
    private const int SavedBytesMax = 1024;

    private readonly KnownDamage _damage = platform.Damage;

    /// <summary>Null until the saved position has been read.</summary>
    private byte[]? _position;
    private Instant? _passBegan;
    private Instant? _due;
    private bool _isQuick;

    /// <summary>Null unless a step of this pass has failed.</summary>
    private Instant? _lastReadingDue;

    /// <summary>The time of the next step.</summary>
    public Instant Due => _due ?? default;

    /// <summary>True if the scrub has read a part of the store, and could read the next one at once.</summary>
    public bool OnTick(IScrubbedStore store)
    {
        var now = platform.Now();
        if (!_isQuick && _damage.TryBeginPass())
            BeginQuickPass(now);
        _due ??= ScrubPace.NextStep(options, store.FileBytes, now);
        if (!IsDue(now))
            return false;
        _position ??= LoadPosition(store);
        _passBegan ??= now;
        try
        {
            _position = store.Scrub(_position, options.ScrubStepBytes);
        }
        catch (StorageException failed)
        {
            OnFailed(store, failed, began: now);
            return false;
        }

        var goesOn = _isQuick && _position is not null;
        var isSaved = !_isQuick;
        if (_position is null)
            EndPass(store, platform.Now());
        else
            _due = _isQuick ? now : ScrubPace.NextStep(options, store.FileBytes, platform.Now());
        if (isSaved)
            SavePosition(store);
        return goesOn;
    }

    private bool IsDue(Instant now)
    {
        if (repairs.AwaitsReading)
            return _lastReadingDue is not { } due || now >= due;
        return !repairs.HoldsLog && now >= _due;
    }

    private void BeginQuickPass(Instant now)
    {
        _isQuick = true;
        _position = [];
        _passBegan = now;
        _due = now;
    }

    private void OnFailed(IScrubbedStore store, StorageException failed, Instant began)
    {
        var now = platform.Now();
        if (!failed.MayBeDamage)
        {
            repairs.OnReadingImpossible(failed);
            _due = now + ScrubPace.PauseMax;
            return;
        }

        _isQuick = true;
        _lastReadingDue ??= began + RepairRules.TimeToLastReading(failed.Failure);
        var failedReadings = _damage.OnScrubFailed(store.Path, failed);
        repairs.OnReadingFailed();
        _due = now + RepairRules.PauseBeforeReading(failedReadings, took: now - began);
    }

    private void EndPass(IScrubbedStore store, Instant now)
    {
        var began = _passBegan!.Value;
        var isCleared = _damage.OnScrubbed();
        platform.Trace.Emit(new TraceEvent(TraceKind.StoreScrubbed, (ulong)(now - began).Ticks, isCleared ? 1UL : 0));
        _isQuick = false;
        _lastReadingDue = null;
        _position = [];
        _passBegan = null;
        _due = ScrubPace.NextPass(options, store.FileBytes, began, now);
    }

    private static string PathOf(IScrubbedStore store) => store.Path + "/scrub-position";

    /// <summary>Any bytes are a position, so a damaged file only makes one pass incomplete.</summary>
    private byte[] LoadPosition(IScrubbedStore store)
    {
        try
        {
            using var file = platform.Files.Open(PathOf(store));
            var bytes = new byte[SavedBytesMax];
            return bytes[..file.ReadAt(0, bytes)];
        }
        catch (StorageException)
        {
            return [];
        }
    }

    private void SavePosition(IScrubbedStore store)
    {
        try
        {
            using var file = platform.Files.Create(PathOf(store));
            file.WriteAt(0, _position.AsSpan(0, Math.Min(_position!.Length, SavedBytesMax)));
        }
        catch (StorageException)
        {
            // Without the file, as on a full disk, the next process begins a new pass.
        }
    }
}
