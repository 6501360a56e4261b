using System.Security.Cryptography;

namespace KvStore.Ctl;

/// <summary>
/// The names of a command's temporary files or directories: a prefix that contains "kvctl", and 16 random hexadecimal
/// digits. No other program makes such names, so the next run may delete those that no running command has locked.
/// </summary>
internal sealed class WorkNames(string folder, string prefix)
{
    private const int Digits = 16;

    public string Folder => folder;

    /// <summary>Names in the folder of a file that is being made, so that a rename can complete the file.</summary>
    public static WorkNames Beside(string target) =>
        new(Path.GetDirectoryName(Path.GetFullPath(target))!, Path.GetFileName(target) + ".part-kvctl-");

    public static WorkNames InTempFolder(string purpose) => new(Path.GetTempPath(), $"kvctl-{purpose}-");

    public string New() => Path.Join(folder, prefix + RandomNumberGenerator.GetHexString(Digits, lowercase: true));

    /// <summary>The paths that have such a name, without links. Empty if the folder cannot be listed.</summary>
    public List<string> Existing()
    {
        try
        {
            var named = Directory.EnumerateFileSystemEntries(folder).Where(path => Matches(Path.GetFileName(path)));
            return [.. named.Where(static path => new FileInfo(path).LinkTarget is null)];
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }

    private bool Matches(string name) =>
        name.Length == prefix.Length + Digits
        && name.StartsWith(prefix, StringComparison.Ordinal)
        && name[prefix.Length..].All(char.IsAsciiHexDigitLower);
}
