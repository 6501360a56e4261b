namespace KvStore.Ctl;

/// <summary>
/// The name that the program was called by. Through a link named `etcdctl` or `etcdutl`, it behaves like that tool, for
/// existing scripts.
/// </summary>
internal static class ProgramName
{
    public const string Own = "kvctl";
    public const string OnlineTool = "etcdctl";
    public const string OfflineTool = "etcdutl";

    /// <summary>
    /// The tool to behave as; an unknown name counts as `kvctl`. The name comes from the kernel, because .NET shows
    /// only a link's target.
    /// </summary>
    public static string Current { get; } = Of(GivenBytes.Program ?? Own);

    /// <summary>
    /// The name as the user typed it, for completion scripts. It is `kvctl` under `dotnet`, or if a shell would need
    /// quotes around it.
    /// </summary>
    public static string Typed =>
        Path.GetFileName(GivenBytes.Program) is [not '-', ..] and not "dotnet" and var name
        && name.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_' or '.')
            ? name
            : Own;

    internal static string Of(string path) =>
        Path.GetFileName(path) is OnlineTool or OfflineTool ? Path.GetFileName(path) : Own;
}
