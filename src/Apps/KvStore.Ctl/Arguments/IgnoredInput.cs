namespace KvStore.Ctl;

/// <summary>
/// Warns of input that a command does not use. etcdctl drops such input and succeeds, so a refusal would break scripts.
/// </summary>
internal static class IgnoredInput
{
    /// <summary>Enough to find the place in the input. The ignored text may be a large value.</summary>
    private const int ShownBytesMax = 100;

    /// <param name="call">The command.</param>
    /// <param name="message">What is ignored, and how to avoid that.</param>
    /// <param name="ignored">The ignored text, one char per byte.</param>
    public static void Warn(Invocation call, string message, string ignored)
    {
        var shown = ignored.Length > ShownBytesMax ? ignored[..ShownBytesMax] + "..." : ignored;
        call.Errors.Write(WarningLine.Of(message, "ignored", GoText.ToShown(shown)));
        call.Errors.Flush();
    }

    /// <summary>Warns of the arguments after the first <paramref name="used"/> ones, if there are any.</summary>
    public static void WarnOfArguments(Invocation call, IReadOnlyList<string> arguments, int used)
    {
        if (arguments.Count <= used)
            return;
        var message =
            used == 0
                ? "ignoring the arguments, because this command takes none"
                : "ignoring extra arguments; put quotation marks around a key or value that has spaces";
        Warn(call, message, string.Join(' ', arguments.Skip(used)));
    }

    /// <summary>Splits a line of input into words, and warns if that drops a quotation mark.</summary>
    public static List<string> SplitAndWarn(Invocation call, string line)
    {
        if (GoWords.UnclosedQuoteIn(line) is { } mark)
            Warn(call, "ignoring a quotation mark that is not closed", mark);
        return GoWords.Split(line);
    }
}
