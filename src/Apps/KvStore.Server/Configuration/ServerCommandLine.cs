namespace KvStore.Server;

/// <summary>
/// Finds the flags of a command line by the rules of Go's flag package, which System.CommandLine does not support. A
/// flag has one dash or two. Its value follows `=` or is the next word; a boolean without a value is true. Reading
/// stops at the first word that is not a flag. <see cref="Settings"/> reads the values later, together with variables
/// or a file.
/// </summary>
internal static class ServerCommandLine
{
    public static CommandLineResult Read(IReadOnlyList<string> arguments)
    {
        var values = new Dictionary<string, string>(StringComparer.Ordinal);
        var legacy = new List<string>();
        for (var i = 0; i < arguments.Count; i++)
        {
            var word = arguments[i];
            if (word.Length < 2 || word[0] != '-')
                throw new ConfigurationException($"\"{word}\" is not a valid flag");
            var text = word.StartsWith("--", StringComparison.Ordinal) ? word[2..] : word[1..];
            if (text.Length == 0)
            {
                if (i + 1 < arguments.Count)
                    throw new ConfigurationException($"\"{arguments[i + 1]}\" is not a valid flag");
                break;
            }

            var equals = text.IndexOf('=', StringComparison.Ordinal);
            var name = equals < 0 ? text : text[..equals];
            if (name.Length == 0 || name[0] == '-')
                throw new ConfigurationException($"bad flag syntax: {word}", 2);
            if (name is "h" or "help")
                return new CommandLineResult(CommandLineAction.Help, values, legacy);
            if (name == "version")
            {
                var given = equals < 0 ? "true" : text[(equals + 1)..];
                if (!FlagValue.TryReadBool(given, out var isAsked))
                    throw NoBool(name, given);
                if (isAsked)
                    return new CommandLineResult(CommandLineAction.Version, values, legacy);
                continue;
            }

            var flag = ServerOptions.Flags.Find(name);
            if (flag is null && !RenamedFlags.Ignored.Contains(name))
                throw new ConfigurationException($"flag provided but not defined: -{name}", 2);

            string value;
            if (equals >= 0)
                value = text[(equals + 1)..];
            else if (flag is ServerFlag<bool> || (flag is null && !NextIsValue(arguments, i)))
                value = "true";
            else if (i + 1 < arguments.Count)
                value = arguments[++i];
            else
                throw new ConfigurationException($"flag needs an argument: -{name}", 2);

            if (flag is null)
                legacy.Add(name);
            else
                values[name] = Combine(flag, values.GetValueOrDefault(name), Checked(flag, name, value));
        }

        return new CommandLineResult(CommandLineAction.Serve, values, legacy);
    }

    /// <summary>
    /// As in etcd, the last of repeated flags wins, but feature gates add up, and an empty list of URLs changes
    /// nothing.
    /// </summary>
    private static string Combine(ServerFlag flag, string? earlier, string value)
    {
        if (flag == ServerOptions.FeatureGatesFlag && earlier is not null)
            return $"{earlier},{value}";
        return value.Length == 0 && flag.Name.EndsWith("-urls", StringComparison.Ordinal)
            ? earlier ?? flag.Default
            : value;
    }

    // Only booleans are checked here. Other values are checked when they are used, with the same error texts.
    private static string Checked(ServerFlag flag, string name, string value) =>
        flag is not ServerFlag<bool> || FlagValue.TryReadBool(value, out _) ? value : throw NoBool(name, value);

    private static ConfigurationException NoBool(string name, string value) =>
        new($"invalid boolean value \"{value}\" for -{name}: parse error", 2);

    private static bool NextIsValue(IReadOnlyList<string> arguments, int index) =>
        index + 1 < arguments.Count && !arguments[index + 1].StartsWith('-');
}

internal enum CommandLineAction
{
    Serve,
    Help,
    Version,
}

/// <summary>The values of the command line by flag name, and the old flags that are ignored.</summary>
internal sealed record CommandLineResult(
    CommandLineAction Action,
    IReadOnlyDictionary<string, string> Values,
    IReadOnlyList<string> Legacy
);
