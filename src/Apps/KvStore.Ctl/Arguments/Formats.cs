namespace KvStore.Ctl;

/// <summary>The values of `--write-out` that a command accepts.</summary>
internal sealed class Formats(params string[] names)
{
    public static Formats All { get; } = new("fields", "json", "protobuf", "simple", "table");

    public static Formats AllButTable { get; } = new("fields", "json", "protobuf", "simple");

    public static Formats SimpleJsonAndProtobuf { get; } = new("json", "protobuf", "simple");

    public static Formats SimpleAndJson { get; } = new("json", "simple");

    /// <summary>The command prints the same in every format. Only a flag with an unknown format is refused.</summary>
    public static Formats Ignored { get; } = new(All.Names);

    /// <summary>The command does not look at the format, and even runs with an unknown one.</summary>
    public static Formats Unchecked { get; } = new(All.Names);

    public string[] Names => names;
}
