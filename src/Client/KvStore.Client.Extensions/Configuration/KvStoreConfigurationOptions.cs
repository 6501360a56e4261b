namespace KvStore.Client.Extensions;

/// <summary>Which keys contain an application's configuration, and how to load them.</summary>
public sealed record KvStoreConfigurationOptions
{
    /// <summary>The client options for the cluster.</summary>
    public required KvClientOptions Client { get; init; }

    /// <summary>
    /// The prefix of the configuration's keys. It is removed, and `/` becomes `:`. For example, with the prefix `app/`,
    /// the key `app/Logging/LogLevel/Default` becomes `Logging:LogLevel:Default`. Every key with this prefix becomes a
    /// setting, so keep other data out of it.
    /// </summary>
    public string Prefix { get; init; } = "";

    /// <summary>True: watch the keys, and reload the configuration when one changes.</summary>
    public bool ReloadsOnChange { get; init; } = true;

    /// <summary>
    /// True: if the cluster does not answer in time, start without this configuration and load it later.
    /// </summary>
    public bool IsOptional { get; init; }

    /// <summary>Maximum time of the first load. The application waits for it.</summary>
    public TimeSpan LoadTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>The backoff after a failure, before the keys are read again.</summary>
    public TimeSpan RetryPause { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>
    /// Called on any thread after each failure to load or watch the keys. An interrupted watch counts as failed after
    /// 10 s. The configuration does not change, and the watch is restarted. Exceptions from this callback are only
    /// logged.
    /// </summary>
    public Action<Exception>? OnFailure { get; init; }
}
