using System.CommandLine;

namespace KvStore.Server;

/// <summary>
/// One setting: a flag, an environment variable and a key of the configuration file. All are declared in
/// <see cref="ServerOptions"/>.
/// </summary>
internal abstract class ServerFlag(string name)
{
    /// <summary>Without the leading dashes.</summary>
    public string Name { get; } = name;

    /// <summary>As in etcd: --data-dir is ETCD_DATA_DIR.</summary>
    public string Variable => "ETCD_" + Name.ToUpperInvariant().Replace('-', '_');

    /// <summary>Its key in the configuration file, with dots between the levels. Empty: no key.</summary>
    public required string FileKey { get; init; }

    public FlagEffect Effect { get; init; }

    /// <summary>Why the flag is inert or refused.</summary>
    public string Note { get; init; } = "";

    public abstract Option Option { get; }

    /// <summary>The default value, as --help shows it.</summary>
    public string Default => Option.HelpName!;

    public string Help => Option.Description!;
}

/// <inheritdoc/>
/// <typeparam name="T">The type of its value.</typeparam>
internal sealed class ServerFlag<T> : ServerFlag
{
    /// <summary>
    /// Declares a flag with the default <paramref name="standard"/>. <paramref name="help"/> describes its effect, then
    /// its special values. <paramref name="read"/> parses a text into a value or an error.
    /// </summary>
    public ServerFlag(string name, string standard, string help, Func<string, (T Value, string? Problem)> read)
        : base(name) =>
        Option = new Option<T>("--" + name)
        {
            Description = help,
            HelpName = standard,
            Arity = ArgumentArity.ExactlyOne,
            DefaultValueFactory = _ => read(standard).Value,
            CustomParser = given =>
            {
                var (value, problem) = read(given.Tokens[0].Value);
                if (problem is not null)
                    given.AddError(problem);
                return value;
            },
        };

    public override Option<T> Option { get; }
}

internal enum FlagEffect
{
    /// <summary>The flag works as in etcd.</summary>
    Effective,

    /// <summary>Accepted without effect, so that unit files and manifests for etcd work. A warning is logged.</summary>
    Inert,

    /// <summary>
    /// The member does not start with a value other than the default, because ignoring it would be unsafe or wrong.
    /// </summary>
    Refused,
}
