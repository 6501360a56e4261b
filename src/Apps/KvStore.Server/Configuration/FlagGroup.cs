namespace KvStore.Server;

/// <summary>
/// Flags that the help lists under one title. As in Go's FlagSet, there is a method for each type of value.
/// </summary>
internal sealed class FlagGroup(string title, FlagSet set)
{
    private readonly List<ServerFlag> _flags = [];

    public string Title => title;

    public IReadOnlyList<ServerFlag> Flags => _flags;

    /// <param name="name">Without dashes.</param>
    /// <param name="standard">The default value, as the help shows it.</param>
    /// <param name="help">What the flag does, then its special values.</param>
    /// <param name="key">
    /// In the configuration file, with dots between the levels. Null: the name. Empty: no key.
    /// </param>
    /// <param name="inert">Why the flag is accepted without effect.</param>
    /// <param name="refused">Why a member does not start with a value other than the default.</param>
    public ServerFlag<string> Text(
        string name,
        string standard,
        string help,
        string? key = null,
        string inert = "",
        string refused = ""
    ) => Declare(name, standard, help, FlagValue.Text, key, inert, refused);

    /// <inheritdoc cref="Text"/>
    public ServerFlag<bool> Bool(string name, string standard, string help, string? key = null, string inert = "") =>
        Declare(name, standard, help, FlagValue.Bool, key, inert);

    /// <inheritdoc cref="Text"/>
    public ServerFlag<long> Int(string name, string standard, string help, string? key = null, string inert = "") =>
        Declare(name, standard, help, text => FlagValue.Int(FlagValue.InBytes(name, text)), key, inert);

    /// <inheritdoc cref="Text"/>
    public ServerFlag<ulong> Uint(string name, string standard, string help, string? key = null, string inert = "") =>
        Declare(name, standard, help, text => FlagValue.Uint(FlagValue.InBytes(name, text)), key, inert);

    /// <inheritdoc cref="Text"/>
    public ServerFlag<TimeSpan> Duration(
        string name,
        string standard,
        string help,
        string? key = null,
        string inert = ""
    ) => Declare(name, standard, help, FlagValue.Duration, key, inert);

    /// <inheritdoc cref="Text"/>
    public ServerFlag<string[]> List(
        string name,
        string standard,
        string help,
        string? key = null,
        string inert = ""
    ) => Declare(name, standard, help, FlagValue.List, key, inert);

    private ServerFlag<T> Declare<T>(
        string name,
        string standard,
        string help,
        Func<string, (T Value, string? Problem)> read,
        string? key,
        string inert,
        string refused = ""
    )
    {
        var flag = new ServerFlag<T>(name, standard, help, read)
        {
            FileKey = key ?? name,
            Effect =
                inert.Length > 0 ? FlagEffect.Inert
                : refused.Length > 0 ? FlagEffect.Refused
                : FlagEffect.Effective,
            Note = inert + refused,
        };
        _flags.Add(flag);
        set.Add(flag);
        return flag;
    }
}
