namespace KvStore.Server;

/// <summary>
/// Cleans values of environment variables. `docker --env-file` keeps quotation marks, which a shell would remove, and
/// carriage returns, which editors on Windows add.
/// </summary>
internal static class VariableValue
{
    public static string Clean(string written)
    {
        var value = written.Trim();
        if (value is ['"', .., '"'] or ['\'', .., '\''])
            value = value[1..^1];
        // Keep the uncleaned value if it names an existing directory: an earlier start may have put the data there.
        return new[] { written, written.Trim() }.FirstOrDefault(former => former != value && IsDirectory(former))
            ?? value;
    }

    private static bool IsDirectory(string value) =>
        value.Length > 0 && (Directory.Exists(value) || Directory.Exists(value + ".etcd"));
}
