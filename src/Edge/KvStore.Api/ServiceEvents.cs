namespace KvStore.Api;

/// <summary>Callbacks of the services, for the log. Any thread; must be quick and must not throw.</summary>
public sealed record ServiceEvents
{
    /// <summary>A request to /health failed, with the body of its answer.</summary>
    public Action<HealthFailure, string>? OnUnhealthy { get; init; }

    /// <summary>The keys have become too large for this member's memory, or fit again; with their bytes.</summary>
    public Action<bool, long>? OnKeysFull { get; init; }

    /// <summary>A Defragment call was authorized.</summary>
    public Action? OnDefragmentStarted { get; init; }

    /// <summary>The member begins to send a snapshot of this many bytes to a client.</summary>
    public Action<long>? OnSnapshotStarted { get; init; }

    /// <summary>The last byte of a snapshot was sent: its size, and the duration of the call.</summary>
    public Action<long, TimeSpan>? OnSnapshotSent { get; init; }
}
