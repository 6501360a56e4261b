using KvStore.Platform.Linux;

namespace KvStore.Ctl;

/// <summary>
/// Creates options that read values as Go's pflag does, with its error texts. `HelpName` is the default, as the help
/// shows it.
/// </summary>
internal static class Flag
{
    private delegate bool Reader<T>(string text, out T value, out string error);

    public static Option<bool> Boolean(string name, string usage, bool standard = false, char? letter = null) =>
        Of<bool>(name, standard ? "true" : "false", usage, letter, TryBoolean);

    /// <summary>A string flag. `standard` is its default, and `values` are offered by shell completion.</summary>
    public static Option<string> Text(
        string name,
        string standard,
        string usage,
        char? letter = null,
        params string[] values
    )
    {
        var flag = Of<string>(name, standard, usage, letter, TryText);
        if (values.Length > 0)
            flag.CompletionSources.Add(values);
        return flag;
    }

    public static Option<long> Integer(string name, string standard, string usage) =>
        Of(name, standard, usage, letter: null, static (string text, out long value, out string error) =>
            GoNumbers.TryParseInt64(text, GoNumbers.RadixOfPrefix, out value, out error)
        );

    /// <summary>A flag that takes a plain number, as in etcdctl, or a size with a unit.</summary>
    public static Option<long> Bytes(string name, string standard, string usage) =>
        Of(name, standard, usage, letter: null, static (string text, out long value, out string error) =>
        {
            if (ByteSizes.WithUnit(text) is not { } bytes)
                return GoNumbers.TryParseInt64(text, GoNumbers.RadixOfPrefix, out value, out error);
            value = bytes;
            error = "";
            return true;
        });

    public static Option<long> Unsigned(string name, string standard, string usage) =>
        Of<long>(name, standard, usage, letter: null, GoNumbers.TryParseUnsigned);

    /// <summary>A flag for a maximum size. Zero means no limit, and may be written as `limit list` prints it.</summary>
    public static Option<long> SizeLimit(string name, string usage) =>
        Of(name, "0", usage, letter: null, static (string text, out long value, out string error) =>
            ByteSizes.TryParse(ZeroIfUnlimited(text), out value, out error)
        );

    /// <summary>Like <see cref="SizeLimit"/>, for a plain number.</summary>
    public static Option<long> CountLimit(string name, string usage) =>
        Of(name, "0", usage, letter: null, static (string text, out long value, out string error) =>
            GoNumbers.TryParseInt64(ZeroIfUnlimited(text), GoNumbers.RadixOfPrefix, out value, out error)
        );

    public static Option<TimeSpan> Duration(string name, string standard, string usage) =>
        Of<TimeSpan>(name, standard, usage, letter: null, GoNumbers.TryParseDuration);

    /// <summary>A list of values, separated by commas. A repeated flag adds values.</summary>
    public static Option<string[]> TextList(string name, string standard, string usage)
    {
        var flag = Of<string[]>(name, standard, usage, letter: null, TryList);
        // pflag reads a list as CSV, so each value may be in quotation marks.
        flag.CustomParser = static given =>
            Array.ConvertAll(Split(string.Join(',', given.Tokens)), static value => value.Trim('"'));
        return flag;
    }

    /// <summary>Each use of the flag adds one value, which may contain commas.</summary>
    public static Option<string[]> Repeated(string name, string usage)
    {
        var flag = Of<string[]>(name, "", usage, letter: null, TryList);
        flag.CustomParser = static given => [.. given.Tokens.Select(static token => token.Value)];
        return flag;
    }

    public static string[] Split(string text) => text.Length > 0 ? text.Split(',') : [];

    /// <summary>Parses as Go's strconv.ParseBool does.</summary>
    public static bool TryBoolean(string text, out bool value, out string error)
    {
        value = text is "1" or "t" or "T" or "true" or "TRUE" or "True";
        var isOne = value || text is "0" or "f" or "F" or "false" or "FALSE" or "False";
        error = isOne ? "" : $"strconv.ParseBool: parsing {GoText.Quote(text)}: invalid syntax";
        return isOne;
    }

    public static string Refusal(string value, Option flag, string reason) =>
        $"invalid argument {GoText.Quote(value)} for \"{string.Join(", ", [.. flag.Aliases, flag.Name])}\" flag: {reason}";

    private static bool TryText(string text, out string value, out string error)
    {
        value = text;
        error = "";
        return true;
    }

    private static bool TryList(string text, out string[] value, out string error)
    {
        value = Split(text);
        error = "";
        return true;
    }

    private static string ZeroIfUnlimited(string text) => text == "unlimited" ? "0" : text;

    private static Option<T> Of<T>(string name, string standard, string usage, char? letter, Reader<T> read)
    {
        var flag = new Option<T>(name, letter is null ? [] : [$"-{letter}"])
        {
            Description = usage,
            HelpName = standard,
            // Global flags also apply to the subcommands.
            Recursive = true,
            // If a flag is repeated, the last value counts, but all must be valid.
            Arity = ArgumentArity.OneOrMore,
            DefaultValueFactory = _ =>
                read(standard, out var value, out var error) ? value : throw new FormatException(error),
        };
        flag.CustomParser = given =>
        {
            T? last = default;
            foreach (var token in given.Tokens)
            {
                if (!read(token.Value, out last, out var reason))
                {
                    given.AddError(Refusal(token.Value, flag, reason));
                    break;
                }
            }

            return last;
        };
        return flag;
    }
}
