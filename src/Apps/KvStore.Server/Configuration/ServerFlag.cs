using System.CommandLine;

namespace KvStore.Server;

/// <summary>
/// One setting: a flag, an environment variable and a key of the configuration file. All are declared in
/// <see cref="ServerOptions"/>.
/// </summary>
internal abstract class ServerFlag(string name)
{
    /// <summary>Without dashes.</summary>
    public string Name { get; } = name;

    /// <summary>The environment variable, as in etcd: --data-dir is ETCD_DATA_DIR.</summary>
    public string Variable => "ETCD_" + Name.ToUpperInvariant().Replace('-', '_');

    /// <summary>Its key in the configuration file, with dots between the levels. Empty: no key.</summary>
    public required string FileKey { get; init; }

    public FlagEffect Effect { get; init; }

    /// <summary>Why the flag is inert or refused.</summary>
    public string Note { get; init; } = "";

    /// <summary>The flag in System.CommandLine, with its type, help and default.</summary>
    public abstract Option Option { get; }

    /// <summary>The default, as --help shows it.</summary>
    public string Default => Option.HelpName!;

    public string Help => Option.Description!;
}

/// <inheritdoc/>
/// <typeparam name="T">The type of its value.</typeparam>
internal sealed class ServerFlag<T> : ServerFlag
{
    /// <param name="name">Without dashes.</param>
    /// <param name="standard">The default value.</param>
    /// <param name="help">What the flag does, then its special values.</param>
    /// <param name="read">Reads a value, or returns an error text.</param>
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

/// <summary>The effect of a flag in KvStore.</summary>
internal enum FlagEffect
{
    /// <summary>As in etcd.</summary>
    Effective,

    /// <summary>Accepted without effect, so that unit files and manifests for etcd work. A warning is logged.</summary>
    Inert,

    /// <summary>
    /// The member does not start with a value other than the default, because ignoring it would be unsafe or wrong.
    /// </summary>
    Refused,
}
