using System.CommandLine;

namespace KvStore.Server;

/// <summary>
/// The flags of the server. System.CommandLine reads their values, whether they come from the command line, variables
/// or a file.
/// </summary>
internal sealed class FlagSet
{
    /// <summary>Parser settings under which `@file` is a value, not a file with more arguments.</summary>
    private static readonly ParserConfiguration _literally = new()
    {
        EnablePosixBundling = false,
        ResponseFileTokenReplacer = null,
    };

    private readonly Command _command = new("kvstore");
    private readonly List<FlagGroup> _groups = [];
    private readonly List<ServerFlag> _all = [];
    private readonly Dictionary<string, ServerFlag> _byName = new(StringComparer.Ordinal);

    public FlagSet()
    {
        foreach (var (name, gate) in RenamedFlags.Gates)
            Know(new ServerFlag<bool>(name, "false", $"The feature gate {gate}.", FlagValue.Bool) { FileKey = name });
    }

    /// <summary>In the order in which --help lists them.</summary>
    public IReadOnlyList<FlagGroup> Groups => _groups;

    /// <summary>The flags that --help lists.</summary>
    public IReadOnlyList<ServerFlag> All => _all;

    /// <summary><see cref="All"/>, and the flags that became feature gates.</summary>
    public IEnumerable<ServerFlag> Known => _byName.Values;

    /// <summary>The flag with this name. For an old name, the flag that replaced it.</summary>
    public ServerFlag? Find(string name) => _byName.GetValueOrDefault(RenamedFlags.Flags.GetValueOrDefault(name, name));

    public FlagGroup Group(string title)
    {
        var group = new FlagGroup(title, this);
        _groups.Add(group);
        return group;
    }

    public void Add(ServerFlag flag)
    {
        _all.Add(flag);
        Know(flag);
    }

    /// <summary>Reads the values of flags, by name. An invalid value is an error in the result.</summary>
    public ParseResult Parse(IEnumerable<KeyValuePair<string, string>> values)
    {
        var words = new List<string>();
        foreach (var (name, text) in values)
        {
            var flag = Find(name)!;
            // System.CommandLine accepts only "true" and "false" for a boolean, and no empty value after an equals
            // sign.
            var word =
                flag is ServerFlag<bool> && FlagValue.TryReadBool(text, out var isTrue)
                    ? (isTrue ? "true" : "false")
                    : text;
            words.AddRange(word.Length > 0 ? [$"{flag.Option.Name}={word}"] : [flag.Option.Name, ""]);
        }

        return _command.Parse(words, _literally);
    }

    private void Know(ServerFlag flag)
    {
        _byName.Add(flag.Name, flag);
        _command.Options.Add(flag.Option);
    }
}
