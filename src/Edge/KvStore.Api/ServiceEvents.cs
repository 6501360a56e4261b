namespace KvStore.Api;

/// <summary>Callbacks of the services, for the log. Any thread; must be quick and must not throw.</summary>
public sealed record ServiceEvents
{
    /// <summary>Called when /health fails, with the response body.</summary>
    public Action<HealthFailure, string>? OnUnhealthy { get; init; }

    /// <summary>
    /// Called with the keys' bytes when they exceed this member's memory (true), or fit again (false).
    /// </summary>
    public Action<bool, long>? OnKeysFull { get; init; }

    /// <summary>Called once a Defragment call is authorized.</summary>
    public Action? OnDefragmentStarted { get; init; }

    /// <summary>The member begins to send a snapshot of this many bytes to a client.</summary>
    public Action<long>? OnSnapshotStarted { get; init; }

    /// <summary>Called when a snapshot was sent, with its size and duration.</summary>
    public Action<long, TimeSpan>? OnSnapshotSent { get; init; }

    /// <summary>Called with the cause when an authorized client does not get its whole snapshot.</summary>
    public Action<string>? OnSnapshotFailed { get; init; }
}
