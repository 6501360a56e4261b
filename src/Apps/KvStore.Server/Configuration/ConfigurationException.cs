namespace KvStore.Server;

/// <summary>A setting is invalid. The message is the one line that the operator sees.</summary>
internal sealed class ConfigurationException(string message, int exitCode = 1) : Exception(message)
{
    /// <summary>2 for a command line that cannot be parsed, as in Go's flag package. Otherwise 1.</summary>
    public int ExitCode { get; } = exitCode;

    /// <summary>The name of the invalid setting, for etcd's messages that lack it and must stay unchanged.</summary>
    public string? Setting { get; init; }

    /// <summary>True if the message already begins with the file's flag, such as --config-file.</summary>
    public bool NamesFileFlag { get; init; }
}
