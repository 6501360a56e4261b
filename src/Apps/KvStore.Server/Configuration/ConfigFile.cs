using System.Globalization;
using KvStore.Platform.Linux;
using KvStore.Primitives;
using YamlDotNet.Core;

namespace KvStore.Server;

/// <summary>
/// Reads etcd's configuration file: YAML or JSON, with keys in any letter case. Values are checked like flags. Common
/// mistakes are accepted if their meaning is clear. Anything else stops the start, naming the line and the reason,
/// because with a default the member might start without its data. A key that can change nothing gets only a warning.
/// </summary>
internal sealed class ConfigFile
{
    /// <summary>
    /// Keys that accept any text, so they need a check for a trailing separator, as left by a spreadsheet export.
    /// </summary>
    private static readonly string[] _anyText = ["name", "data-dir", "wal-dir", "initial-cluster-token"];

    private readonly string _path;
    private readonly Dictionary<string, string> _values = new(StringComparer.Ordinal);
    private readonly Dictionary<string, long> _lines = new(StringComparer.Ordinal);
    private readonly List<string> _warnings = [];

    /// <summary>
    /// Misplaced and misspelled keys. They are judged last, when the values of all other keys are known.
    /// </summary>
    private readonly List<StrayKey> _strays = [];

    /// <summary>
    /// The error for an unknown key that seems to mean data-dir. It is thrown only if data-dir is not set.
    /// </summary>
    private ConfigurationException? _dataDirKeyError;

    /// <summary>
    /// The error for a file that sets data-dir, wal-dir or name, and later repeats the key without a value. It is not
    /// thrown if the resulting data directory has data.
    /// </summary>
    private ConfigurationException? _emptiedKeyError;

    private ConfigFile(string path) => _path = path;

    /// <exception cref="ConfigurationException">The file cannot be read, or its meaning is not clear.</exception>
    public static ConfigFileContent Read(string path)
    {
        var file = new ConfigFile(path);
        if (file.Load() is { } root)
            file.ReadBlock(root, "");
        else
            file._warnings.Add($"the configuration file {path} is empty; using the defaults");
        foreach (var stray in file._strays)
            file.RefuseOrWarn(stray);
        if (file._dataDirKeyError is { } lost && !file._values.ContainsKey(ServerOptions.DataDirFlag.Name))
            throw lost;
        if (file._emptiedKeyError is { } emptied && !FormerDataDirectory.HasData(file.DataDirectory()))
            throw emptied;
        return new ConfigFileContent(file._values, file._lines, file._warnings);
    }

    private string DataDirectory() =>
        _values.GetValueOrDefault(ServerOptions.DataDirFlag.Name)
        ?? _values.GetValueOrDefault(ServerOptions.NameFlag.Name, ServerOptions.NameFlag.Default) + ".etcd";

    /// <summary>Null when the file sets nothing.</summary>
    private ConfigNode? Load()
    {
        var text = ConfigFileText.Read(_path, "--config-file");
        // The parser stops at a zero byte without an error. After a crash of the machine, files can end in zero bytes.
        if (text.IndexOf('\0', StringComparison.Ordinal) is >= 0 and var zero)
            throw Refusal(
                text[..zero].ReplaceLineEndings("\n").Split('\n').Length,
                "a zero byte: the file is damaged, or is not text in UTF-8"
            );
        try
        {
            var root = ConfigNodeReader.Read(text);
            if (root is null or { IsNull: true })
                return null;
            return root.Entries is not null
                ? root
                : throw Malformed(text, root.Line, "expected a list of keys and values, such as \"name: m1\"");
        }
        catch (YamlException exception)
        {
            throw Malformed(text, Math.Max(exception.Start.Line, 1), Sentence(exception.Message));
        }
    }

    private ConfigurationException Malformed(string text, long line, string problem)
    {
        var (errorLine, advice) = YamlAdvice.Find(text, line) ?? (line, problem);
        return Refusal(errorLine, advice);
    }

    private static string Sentence(string message) => message.ReplaceLineEndings(" ").TrimEnd('.', ' ');

    private void ReadBlock(ConfigNode block, string prefix)
    {
        var seen = new Dictionary<string, (ConfigNode Key, ConfigNode Value)>(StringComparer.OrdinalIgnoreCase);
        foreach (var entry in block.Entries!)
        {
            var key = entry.Key.Text ?? throw Refusal(entry.Key.Line, "expected a key");
            if (seen.TryGetValue(key, out var earlier))
                CheckDuplicate(prefix + key, earlier, entry);
            seen[key] = entry;
        }

        foreach (var (key, value) in seen.Values)
            Take(prefix + key.Text, key.Line, value);
    }

    /// <summary>
    /// Uses the last value of a repeated key, as in etcd. Refuses two spellings of a key, because etcd chooses one by
    /// alphabetical order.
    /// </summary>
    private void CheckDuplicate(
        string key,
        (ConfigNode Key, ConfigNode Value) earlier,
        (ConfigNode Key, ConfigNode Value) entry
    )
    {
        if (earlier.Value.Text is { } text && text == entry.Value.Text)
            return;
        if (earlier.Key.Text != entry.Key.Text && !ConfigFileKeys.IsInert(key.ToLowerInvariant()))
            throw Refusal(
                entry.Key.Line,
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"{key} is also in line {earlier.Key.Line}, as {earlier.Key.Text}, with another value; remove one of them"
                )
            );
        // Record an error if one of these keys is repeated without a value: that would restore the default. etcd's
        // sample file has keys without values.
        if (
            key.ToLowerInvariant() is "data-dir" or "wal-dir" or "name"
            && IsEmpty(entry.Value)
            && !IsEmpty(earlier.Value)
        )
            _emptiedKeyError ??= Refusal(
                entry.Key.Line,
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"{key} has no value here, but has one in line {earlier.Key.Line}; remove one of them"
                )
            );
        // etcd would drop the earlier of two such blocks, and with it perhaps the certificate checks.
        if (ConfigFileKeys.IsBlock(key.ToLowerInvariant()) && LacksKeyOf(entry.Value, earlier.Value))
            throw Refusal(
                entry.Key.Line,
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"{key} is also in line {earlier.Key.Line}, with other keys; join the two blocks"
                )
            );
        _warnings.Add(
            string.Create(
                CultureInfo.InvariantCulture,
                $"the configuration file's key {key} is in lines {earlier.Key.Line} and {entry.Key.Line}; using the last one"
            )
        );
    }

    private static bool LacksKeyOf(ConfigNode block, ConfigNode earlier)
    {
        var keys = (block.Entries ?? []).Select(static entry => entry.Key.Text);
        return (earlier.Entries ?? []).Any(entry => !keys.Contains(entry.Key.Text));
    }

    private static bool IsEmpty(ConfigNode value) => value.IsNull || value.Text is "";

    private void Take(string written, long line, ConfigNode value)
    {
        var key = written.ToLowerInvariant();
        if (ConfigFileKeys.IsBlock(key))
        {
            if (value.Entries is not null)
                ReadBlock(value, key + ".");
            else if (!value.IsNull)
                throw Refusal(line, $"{key}: expected keys and values in indented lines below it");
        }
        else if (ConfigFileKeys.FlagOf(key) is { } name)
        {
            // An empty value means that the key is not set: etcd's sample file has such keys.
            if (!value.IsNull)
                Set(name, key, line, value);
        }
        else if (OddCharacters.Describe(written) is { } odd)
        {
            throw Refusal(line, "the key " + odd);
        }
        else if (ConfigFileKeys.AdviceIfMisplaced(key) is { } advice)
        {
            _strays.Add(new StrayKey(key, line, value, $"{written} has no effect here: {advice}"));
        }
        else if (ConfigFileKeys.LikelyIntended(key) is { } meant)
        {
            if (ConfigFileKeys.HasHarmlessDefault(meant))
                _warnings.Add(
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"the configuration file's key {written} is unknown; ignoring it (line {line}); did you mean {meant}?"
                    )
                );
            else
                _strays.Add(new StrayKey(key, line, value, $"unknown key {written}; did you mean {meant}?"));
        }
        else
        {
            Ignore(written, line, value);
        }
    }

    private void Set(string name, string key, long line, ConfigNode value)
    {
        var flag = ServerOptions.Flags.Find(name)!;
        if (flag.Effect == FlagEffect.Inert && TryFlagText(flag, value) is null)
        {
            Warn(line, $"{key} has an invalid value, and no effect: {flag.Note}");
            return;
        }

        if (FlagText(key, line, flag, value) is not { Length: > 0 } word)
            return;
        if (ConfigFileKeys.IsOwnDuration(flag) && AsNumber(value.Text!) is { } number and not "0")
            Warn(line, $"{key}: {number} has no unit, so it means nanoseconds; add a unit, such as s, m or h");
        _values[name] = word;
        _lines[name] = line;
    }

    private void RefuseOrWarn(StrayKey stray)
    {
        var flags = ConfigFileKeys.FlagsMeantBy(stray.Key);
        var isEmpty = IsEmpty(stray.Value) || stray.Value.Entries is [];
        var changesNothing = isEmpty || (flags.Length > 0 && flags.All(flag => ChangesNothing(flag, stray.Value)));
        if (!changesNothing)
            throw Refusal(stray.Line, stray.Problem);
        Warn(stray.Line, stray.Problem);
    }

    /// <summary>True if the flag has no effect, or has this value anyway.</summary>
    private bool ChangesNothing(ServerFlag flag, ConfigNode value)
    {
        if (flag.Effect == FlagEffect.Inert)
            return true;
        var set = _values.Where(entry => ServerOptions.Flags.Find(entry.Key) == flag).Select(entry => entry.Value);
        var wanted = TryFlagText(flag, value);
        return set.DefaultIfEmpty(flag.Default).All(text => text == wanted);
    }

    private void Ignore(string key, long line, ConfigNode value)
    {
        var advice = ConfigFileKeys.KeyOfFlag(key.ToLowerInvariant()) is { } own
            ? $"; to set this flag, use {own}"
            : "";
        _warnings.Add(
            string.Create(
                CultureInfo.InvariantCulture,
                $"the configuration file's key {key} is unknown; ignoring it (line {line}){advice}"
            )
        );
        if (ConfigFileKeys.MayNameData(key))
            _dataDirKeyError ??= Refusal(line, $"unknown key {key}; did you mean data-dir?");
        else if (value.Entries?.Any(static entry => ConfigFileKeys.MayNameData(entry.Key.Text ?? "")) == true)
            _dataDirKeyError ??= Refusal(
                line,
                $"the keys below {key} have no effect: remove this line, and move them to the start of their lines"
            );
    }

    /// <summary>As <see cref="FlagText"/>, but null for an invalid value.</summary>
    private string? TryFlagText(ServerFlag flag, ConfigNode value)
    {
        try
        {
            return FlagText(flag.Name, value.Line, flag, value);
        }
        catch (ConfigurationException)
        {
            return null;
        }
    }

    /// <summary>The value in the form that the flag accepts.</summary>
    private string FlagText(string key, long line, ServerFlag flag, ConfigNode value)
    {
        if (flag is ServerFlag<string[]> && value.Items is { } items)
            return string.Join(',', items.Select(item => Text(key, item.Line, flag, item)));
        var text = FlagValue.InBytes(flag.Name, Text(key, line, flag, value));
        return flag switch
        {
            ServerFlag<bool> => AsBool(text) ?? throw Expected("true or false"),
            ServerFlag<long> => AsNumber(text) ?? throw Expected("a whole number"),
            ServerFlag<ulong> => AsNumber(text) is { } number && number[0] != '-'
                ? number
                : throw Expected("a whole number that is not negative"),
            // A plain number means nanoseconds, the only form that etcd accepts.
            ServerFlag<TimeSpan> => AsNumber(text) is { } nanoseconds ? nanoseconds + "ns"
            : GoDuration.TryParse(text, out _) ? text
            : throw Expected("a duration in nanoseconds or with a unit, such as 5s"),
            _ => text,
        };

        ConfigurationException Expected(string wanted) =>
            Refusal(
                line,
                $"{key}: expected {wanted}, not \"{text}\"{(text is ['0', >= '0' and <= '9', ..] ? "; remove the leading zero, which means octal in YAML" : "")}"
            );
    }

    private string Text(string key, long line, ServerFlag flag, ConfigNode value)
    {
        var text = value.Text ?? throw Refusal(line, $"{key}: expected one value");
        if (OddCharacters.Describe(text, isDirectory: flag.Name is "data-dir" or "wal-dir") is { } odd)
            throw Refusal(line, $"{key}: {odd}");
        if (_anyText.Contains(flag.Name) && text is [.., ',' or ';'] && !Directory.Exists(text))
            throw Refusal(line, $"{key}: \"{text}\" ends with a separator, which spreadsheets add; remove it");
        return text;
    }

    private static string? AsNumber(string text) => YamlNumber.Read(text)?.ToString(CultureInfo.InvariantCulture);

    /// <summary>Accepts the booleans of YAML 1.1, as etcd does, and those of flags.</summary>
    private static string? AsBool(string text) =>
        text.ToLowerInvariant() switch
        {
            "true" or "yes" or "on" or "y" or "t" or "1" => "true",
            "false" or "no" or "off" or "n" or "f" or "0" => "false",
            _ => null,
        };

    private ConfigurationException Refusal(long line, string reason) =>
        new(string.Create(CultureInfo.InvariantCulture, $"--config-file: {_path}: line {line}: {reason}"));

    private void Warn(long line, string problem) =>
        _warnings.Add(string.Create(CultureInfo.InvariantCulture, $"line {line} of the configuration file: {problem}"));

    /// <param name="Key">In lower case, with its blocks.</param>
    /// <param name="Line">The number of its line.</param>
    /// <param name="Value">Its value.</param>
    /// <param name="Problem">What is wrong with the key, and the correction.</param>
    private sealed record StrayKey(string Key, long Line, ConfigNode Value, string Problem);
}

/// <summary>The settings of a configuration file.</summary>
/// <param name="Values">By flag name, in the form that the flag accepts.</param>
/// <param name="Lines">Line numbers, by flag name.</param>
/// <param name="Warnings">Ignored parts of the file.</param>
internal sealed record ConfigFileContent(
    IReadOnlyDictionary<string, string> Values,
    IReadOnlyDictionary<string, long> Lines,
    IReadOnlyList<string> Warnings
);
