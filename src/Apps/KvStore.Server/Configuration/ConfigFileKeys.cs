namespace KvStore.Server;

/// <summary>
/// The keys of etcd's configuration file. Most are names of flags. The keys for certificates, discovery and sockets are
/// in blocks.
/// </summary>
internal static class ConfigFileKeys
{
    /// <summary>
    /// etcd's file has no keys for revocation lists. etcd ignores these names at the top level, so KvStore does too.
    /// </summary>
    private static readonly string[] _ignored =
    [
        ServerOptions.ClientCrlFileFlag.Name,
        ServerOptions.PeerCrlFileFlag.Name,
    ];

    /// <summary>
    /// Keys of older versions that resemble a current key, but must not be reported as typing mistakes.
    /// </summary>
    private static readonly HashSet<string> _former = new(StringComparer.Ordinal) { "log-output" };

    private static readonly Dictionary<string, ServerFlag> _byKey = ServerOptions
        .Flags.Known.Where(static flag => flag.FileKey.Length > 0)
        .ToDictionary(static flag => flag.FileKey, StringComparer.Ordinal);

    /// <summary>The keys inside blocks, as dotted paths.</summary>
    private static readonly string[] _nested =
    [
        .. _byKey.Keys.Where(static key => key.Contains('.', StringComparison.Ordinal)),
    ];

    /// <summary>All keys of the configuration file, and the names of its blocks (nested sections).</summary>
    private static readonly string[] _all =
    [
        .. ServerOptions
            .Flags.All.Select(static flag => flag.FileKey)
            .Where(static key => key.Length > 0)
            .OrderBy(static key => key.Contains('.', StringComparison.Ordinal)),
        .. _nested.Select(BlockOf).Distinct(StringComparer.Ordinal),
    ];

    /// <summary>True for a block: "client-transport-security", "discovery-config.client".</summary>
    public static bool IsBlock(string path) => _nested.Any(key => key.StartsWith(path + ".", StringComparison.Ordinal));

    /// <summary>The flag of a key, which may be an old name. Null for an unknown key.</summary>
    public static string? FlagOf(string path) =>
        _byKey.TryGetValue(path, out var flag) ? flag.Name
        : RenamedFlags.Flags.ContainsKey(path) ? path
        : null;

    /// <summary>
    /// The likely correct key for an unknown one. It has the same letters (data_dir), or differs by one wrong, missing
    /// or extra letter, or by two neighbouring letters in the wrong order. Null if there is no such key.
    /// </summary>
    public static string? LikelyIntended(string path)
    {
        var typed = Letters(path);
        return _former.Contains(path) || ServerOptions.Flags.Find(path) is not null
            ? null
            : _all.FirstOrDefault(key => IsTypo(typed, Letters(key)));
    }

    /// <summary>
    /// True if a member can safely use the key's default: the key affects neither which data it has nor who may reach
    /// it.
    /// </summary>
    public static bool HasHarmlessDefault(string key) =>
        IsInert(key) || (_byKey.TryGetValue(key, out var flag) && ServerOptions.IsTuning(flag));

    /// <summary>True if the key has no effect, whatever its value.</summary>
    public static bool IsInert(string key) => _byKey.GetValueOrDefault(key) is { Effect: FlagEffect.Inert };

    /// <summary>
    /// Advice for a key in the wrong block, or named like an environment variable. Null for other unknown keys.
    /// </summary>
    public static string? AdviceIfMisplaced(string path)
    {
        var name = path[(path.LastIndexOf('.') + 1)..];
        if (_ignored.Contains(path) || ServerOptions.Flags.Find(path) is { FileKey: "" })
            return null;
        if (
            name.StartsWith("etcd_", StringComparison.Ordinal)
            && FlagOf(name["etcd_".Length..].Replace('_', '-')) is { } flag
        )
            return $"it is the name of an environment variable; use the key {flag}";
        var blocks = _nested
            .Where(key =>
                _byKey[key].Name == path || (path == name && key.EndsWith("." + name, StringComparison.Ordinal))
            )
            .Select(BlockOf)
            .Distinct()
            .ToArray();
        if (blocks.Length > 0)
            return $"move it to the indented lines below {string.Join(" or ", blocks)}";
        return path != name && FlagOf(name) is not null ? "move it out of the block, to the start of a line" : null;
    }

    /// <summary>The flags that a misplaced or misspelled key may mean. Empty if it means a block.</summary>
    public static ServerFlag[] FlagsMeantBy(string path)
    {
        var name = path[(path.LastIndexOf('.') + 1)..];
        if (name.StartsWith("etcd_", StringComparison.Ordinal))
            name = name["etcd_".Length..].Replace('_', '-');
        if (ServerOptions.Flags.Find(name) is { } named)
            return [named];
        var keys = _nested
            .Where(key => key.EndsWith("." + name, StringComparison.Ordinal))
            .Append(LikelyIntended(path));
        return [.. keys.Select(static key => _byKey.GetValueOrDefault(key ?? "")).OfType<ServerFlag>()];
    }

    /// <summary>True for the durations that etcd does not have. No file of etcd gives them in nanoseconds.</summary>
    public static bool IsOwnDuration(ServerFlag flag) =>
        flag == ServerOptions.ScrubIntervalFlag
        || flag == ServerOptions.ArchiveIntervalFlag
        || flag == ServerOptions.ReplaceAfterFlag;

    public static string? KeyOfFlag(string name) =>
        ServerOptions.Flags.Find(name) is { FileKey.Length: > 0 } flag ? flag.FileKey : null;

    /// <summary>True for data-dir, and for what people write when they guess that key.</summary>
    public static bool MayNameData(string key) =>
        Letters(key) is "data" or "datadir" or "datadirectory" or "datapath" or "datafolder";

    private static string Letters(string path) =>
        string.Concat(path.Where(static c => char.IsAsciiLetterOrDigit(c) || c == '.')).ToLowerInvariant();

    private static bool IsTypo(string typed, string meant)
    {
        var start = typed.AsSpan().CommonPrefixLength(meant);
        var end = 0;
        while (end < Math.Min(typed.Length, meant.Length) - start && typed[^(end + 1)] == meant[^(end + 1)])
            end++;
        var left = typed[start..^end];
        var right = meant[start..^end];
        return (left.Length <= 1 && right.Length <= 1)
            || (left.Length == 2 && right.Length == 2 && left[0] == right[1] && left[1] == right[0]);
    }

    private static string BlockOf(string key) => key[..key.LastIndexOf('.')];
}
