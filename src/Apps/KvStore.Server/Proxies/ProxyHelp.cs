namespace KvStore.Server;

internal static class ProxyHelp
{
    public static bool IsAskedFor(string[] words) =>
        words is [] or ["help", ..] || words.Contains("--help") || words.Contains("-h");

    public static void WriteUsage(string name, TextWriter output)
    {
        output.WriteLine($"  kvstore {name} start [flags]");
        output.WriteLine(
            name == ProxyProcess.Gateway
                ? "    Forward TCP connections to the members of a cluster."
                : "    Start a proxy that combines watches and keep-alives, and caches serializable reads."
        );
    }

    public static void Write(string name, TextWriter output)
    {
        output.WriteLine("Usage:");
        output.WriteLine();
        WriteUsage(name, output);
        foreach (var group in ProxyProcess.FlagsOf(name).Groups)
            HelpText.WriteGroup(group.Title, group.Flags, output);
    }
}
