using System.CommandLine.Parsing;
using KvStore.Platform.Linux;

namespace KvStore.Ctl;

/// <summary>
/// The declaration of a flag. A command declares each flag as a static property with `=>`, so that nothing is built for
/// the commands that do not run. Flags with the same name are the same flag to <see cref="CommandLine.Value"/>, so a
/// command may take a shared flag `with` its own default or description.
/// </summary>
/// <param name="Name">The name, with its two dashes.</param>
/// <param name="Default">The default, as the user would type it.</param>
/// <param name="Description">The flag's line in the help.</param>
internal abstract record Flag(string Name, string Default, string Description)
{
    public char? Letter { get; init; }

    /// <summary>The values that shell completion offers.</summary>
    public string[] Values { get; init; } = [];

    /// <summary>The names that shell completion looks up for the flag, or null.</summary>
    public Names? Completes { get; init; }

    public static Flag<bool> Boolean(string name, string usage, bool standard = false, char? letter = null) =>
        new(name, standard ? "true" : "false", usage, TryBoolean) { Letter = letter };

    public static Flag<string> Text(
        string name,
        string standard,
        string usage,
        char? letter = null,
        params string[] values
    ) => new(name, standard, usage, TryText) { Letter = letter, Values = values };

    public static Flag<long> Integer(string name, string standard, string usage) =>
        new(name, standard, usage, static (string text, out long value, out string error) =>
            GoNumbers.TryParseInt64(text, GoNumbers.RadixOfPrefix, out value, out error)
        );

    /// <summary>A flag that takes a plain number, as in etcdctl, or a size with a unit.</summary>
    public static Flag<long> Bytes(string name, string standard, string usage) =>
        new(name, standard, usage, static (string text, out long value, out string error) =>
        {
            if (ByteSizes.WithUnit(text) is not { } bytes)
                return GoNumbers.TryParseInt64(text, GoNumbers.RadixOfPrefix, out value, out error);
            value = bytes;
            error = "";
            return true;
        });

    public static Flag<long> Unsigned(string name, string standard, string usage) =>
        new(name, standard, usage, GoNumbers.TryParseUnsigned);

    /// <summary>A flag for a maximum size. Zero means no limit, and may be written as `limit list` prints it.</summary>
    public static Flag<long> SizeLimit(string name, string usage) =>
        new(name, "0", usage, static (string text, out long value, out string error) =>
            ByteSizes.TryParse(ZeroIfUnlimited(text), out value, out error)
        );

    /// <summary>Like <see cref="SizeLimit"/>, for a plain number.</summary>
    public static Flag<long> CountLimit(string name, string usage) =>
        new(name, "0", usage, static (string text, out long value, out string error) =>
            GoNumbers.TryParseInt64(ZeroIfUnlimited(text), GoNumbers.RadixOfPrefix, out value, out error)
        );

    public static Flag<TimeSpan> Duration(string name, string standard, string usage) =>
        new(name, standard, usage, GoNumbers.TryParseDuration);

    /// <summary>A list of values, separated by commas. A repeated flag adds values.</summary>
    public static Flag<string[]> TextList(string name, string standard, string usage) =>
        new(name, standard, usage, TryList)
        {
            // pflag reads a list as CSV, so each value may be in quotation marks.
            Join = static uses => Array.ConvertAll(Split(string.Join(',', uses)), static value => value.Trim('"')),
        };

    /// <summary>Each use of the flag adds one value, which may contain commas.</summary>
    public static Flag<string[]> Repeated(string name, string usage) =>
        new(name, "", usage, TryList) { Join = static uses => [.. uses] };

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

    /// <summary>Builds the flag for the parser. The option's `HelpName` is the default.</summary>
    public abstract Option ToOption();

    public bool IsAmong(params Flag[] flags) => Array.Exists(flags, flag => flag.Name == Name);

    public sealed override string ToString() => Name;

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
}

/// <summary>A flag whose values are read as Go's pflag reads them, with its error texts.</summary>
internal sealed record Flag<T>(string Name, string Default, string Description, Flag<T>.Reader Read)
    : Flag(Name, Default, Description)
{
    public delegate bool Reader(string text, out T value, out string error);

    /// <summary>Makes one value of all uses of the flag. If null, the last use counts, but all must be valid.</summary>
    public Func<IEnumerable<string>, T>? Join { private get; init; }

    public T DefaultValue => Read(Default, out var value, out var error) ? value : throw new FormatException(error);

    public override Option ToOption()
    {
        var option = new Option<T>(Name, Letter is null ? [] : [$"-{Letter}"])
        {
            Description = Description,
            HelpName = Default,
            // Global flags also apply to the subcommands.
            Recursive = true,
            Arity = ArgumentArity.OneOrMore,
            DefaultValueFactory = _ => DefaultValue,
        };
        option.CustomParser = given => Parse(given, option);

        return option;
    }

    private T? Parse(ArgumentResult given, Option option)
    {
        if (Join is not null)
            return Join(given.Tokens.Select(static token => token.Value));
        T? last = default;
        foreach (var token in given.Tokens)
        {
            if (!Read(token.Value, out last, out var reason))
            {
                given.AddError(Refusal(token.Value, option, reason));
                break;
            }
        }

        return last;
    }
}
