using System.CommandLine;

namespace KvStore.Server;

/// <summary>
/// Parses the arguments after `gateway` or `grpc-proxy`. As in etcd, the rules differ from a member's: flags have two
/// dashes, repeated lists add up, and environment variables are ignored.
/// </summary>
internal sealed class ProxyCommandLine
{
    private readonly Dictionary<string, string> _values = new(StringComparer.Ordinal);
    private readonly FlagSet _flags;
    private readonly ParseResult _parsed;

    /// <exception cref="ConfigurationException">A flag is unknown or has an invalid value.</exception>
    public ProxyCommandLine(FlagSet flags, IEnumerable<string> arguments)
    {
        _flags = flags;
        var words = new Queue<string>(arguments);
        while (words.TryDequeue(out var word))
        {
            if (word == "--")
            {
                Words.AddRange(words);
                break;
            }

            if (word is not ['-', _, ..])
            {
                Words.Add(word);
                continue;
            }

            var parts = word.Split('=', 2);
            var flag = flags.All.FirstOrDefault(known => known.Option.Name == parts[0])
                ?? throw new ConfigurationException($"unknown flag: {parts[0]}");
            var isBareBoolean = parts.Length == 1 && flag is ServerFlag<bool>;
            // etcd ignores a separate value after a boolean flag, so "--insecure-skip-tls-verify false" would turn the
            // check off.
            if (isBareBoolean && words.TryPeek(out var stray) && (stray is "0" or "1" || bool.TryParse(stray, out _)))
                throw new ConfigurationException($"unexpected argument \"{stray}\"; write {word}={stray}");
            var value =
                parts.Length == 2 ? parts[1]
                : flag is ServerFlag<bool> ? "true"
                : words.TryDequeue(out var next) ? next
                : throw new ConfigurationException($"flag needs an argument: {word}");
            _values[flag.Name] = flag is ServerFlag<string[]> && IsSet(flag) ? $"{TextOf(flag)},{value}" : value;
            if (flags.Parse([new(flag.Name, value)]).Errors.Count > 0)
                throw Invalid(flag, FlagValue.NoValue);
        }

        _parsed = flags.Parse(_values);
        Warnings =
        [
            .. Given
                .Where(static flag => flag.Effect == FlagEffect.Inert)
                .Select(static flag => $"--{flag.Name} has no effect: {flag.Note}"),
        ];
        Warnings.AddRange(
            Words
                .Skip(1)
                .Select(static word =>
                    $"ignoring the argument \"{word}\"; write a value as --flag=value, and a list with commas"
                )
        );
    }

    /// <summary>
    /// The words that are not flags. The first is the command, which may stand anywhere among the flags.
    /// </summary>
    public List<string> Words { get; } = [];

    public List<string> Warnings { get; }

    public IEnumerable<ServerFlag> Given => _flags.All.Where(IsSet);

    public bool IsSet(ServerFlag flag) => _values.ContainsKey(flag.Name);

    public T Get<T>(ServerFlag<T> flag) => _parsed.GetValue(flag.Option)!;

    public string TextOf(ServerFlag flag) => _values.GetValueOrDefault(flag.Name, flag.Default);

    public string? FileOf(ServerFlag<string> flag) => Get(flag) is { Length: > 0 } path ? path : null;

    public ConfigurationException Invalid(ServerFlag flag, string reason) =>
        new($"invalid argument \"{TextOf(flag)}\" for \"--{flag.Name}\" flag: {reason}");

    /// <summary>Unless <paramref name="isMet"/>, warns that the given flags have no effect.</summary>
    public void WarnUnless(bool isMet, string condition, params ServerFlag[] flags)
    {
        if (!isMet)
            Warnings.AddRange(flags.Where(IsSet).Select(flag => $"--{flag.Name} has no effect {condition}"));
    }
}
