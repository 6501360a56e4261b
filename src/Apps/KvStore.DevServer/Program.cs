using System.Collections;
using System.CommandLine;

namespace KvStore.DevServer;

/// <summary><c>kvstore</c> for development on systems other than Linux: one member with its data in memory.</summary>
public static class Program
{
    public static Task<int> Main(string[] arguments)
    {
        var environment = Environment
            .GetEnvironmentVariables()
            .Cast<DictionaryEntry>()
            .ToDictionary(
                static entry => (string)entry.Key,
                static entry => (string?)entry.Value ?? "",
                StringComparer.Ordinal
            );
        return new ServeCommand(environment)
            .Parse(arguments, new ParserConfiguration { ResponseFileTokenReplacer = null })
            .InvokeAsync();
    }
}
