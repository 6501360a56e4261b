namespace KvStore.Interop.Tests;

/// <summary>Which commands and flags a command line tried.</summary>
internal static class TriedCommands
{
    /// <summary>The most words in a command's name. For example, "member add" has two.</summary>
    private const int LevelsMax = 2;

    /// <summary>Lists the command alone and with each of its flags, such as "get" and "get --prefix".</summary>
    public static IEnumerable<string> Of(string[] words)
    {
        var flags = words
            .TakeWhile(word => word != "--")
            .Where(word => word.StartsWith("--", StringComparison.Ordinal))
            .Select(word => word.Split('=')[0])
            .ToArray();
        for (var levels = 1; levels <= LevelsMax && levels <= words.Length && words.Take(levels).All(IsName); levels++)
        {
            var command = string.Join(' ', words.Take(levels));
            yield return "command " + command;
            foreach (var flag in flags)
                yield return $"command {command} {flag}";
        }
    }

    private static bool IsName(string word) =>
        word.Length > 0 && word.All(c => char.IsAsciiLetterLower(c) || c == '-') && word[0] != '-';
}
