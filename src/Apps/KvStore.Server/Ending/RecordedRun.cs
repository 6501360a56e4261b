using System.Globalization;

namespace KvStore.Server;

/// <summary>What the file of <see cref="RunRecord"/> says about one run of a member.</summary>
/// <remarks>
/// The file is text. A start writes the first four lines, and an end appends the rest:
/// <code>
/// release: 0.2.1955
/// started: 2027-01-03T14:56:17Z
/// boot: the kernel's boot ID
/// unexpected ends before: 2
/// "stopped", or "failed: " and the error, or the report of fatal-signals.c, or nothing
/// </code>
/// </remarks>
internal sealed record RecordedRun(string Release, string Started, string Boot, long UnexpectedEndsBefore)
{
    public const string Stopped = "stopped";
    public const string FailedPrefix = "failed: ";

    private const string SignalPrefix = "fatal signal ";

    private static readonly string[] _labels = ["release: ", "started: ", "boot: ", "unexpected ends before: "];

    /// <summary>What the run wrote at its end. Empty if it wrote nothing.</summary>
    public string LastWords { get; init; } = "";

    /// <summary>Returns null if the text is empty or damaged.</summary>
    public static RecordedRun? Parse(string text)
    {
        var lines = text.Split('\n', _labels.Length + 1);
        if (lines.Length <= _labels.Length)
            return null;
        var values = new string[_labels.Length];
        for (var i = 0; i < values.Length; i++)
        {
            if (!lines[i].StartsWith(_labels[i], StringComparison.Ordinal))
                return null;
            values[i] = lines[i][_labels[i].Length..];
        }

        if (!int.TryParse(values[3], NumberStyles.None, CultureInfo.InvariantCulture, out var ends))
            return null;
        return new RecordedRun(values[0], values[1], values[2], ends) { LastWords = lines[^1].Trim(' ', '\n') };
    }

    /// <summary>How this run ended, as a later run sees it that has the boot ID <paramref name="boot"/>.</summary>
    public RunEnd EndSeenFrom(string boot) =>
        LastWords switch
        {
            "" => Boot == boot ? RunEnd.Killed : RunEnd.Rebooted,
            Stopped => RunEnd.Stopped,
            _ when LastWords.StartsWith(FailedPrefix, StringComparison.Ordinal) => RunEnd.Failed,
            _ when LastWords.StartsWith(SignalPrefix, StringComparison.Ordinal) => RunEnd.Crashed,
            _ => RunEnd.Unknown,
        };

    /// <summary>The lines that a start writes.</summary>
    public string Heading()
    {
        string[] values = [Release, Started, Boot, UnexpectedEndsBefore.ToString(CultureInfo.InvariantCulture)];
        return string.Concat(_labels.Zip(values, static (label, value) => $"{label}{value}\n"));
    }
}

/// <summary>How a run of a member ended. The names, in lower case, are values of a metric's label.</summary>
internal enum RunEnd
{
    /// <summary>There was no earlier run, or its record is missing or damaged.</summary>
    Unknown,

    /// <summary>The member was asked to stop, or was removed.</summary>
    Stopped,

    /// <summary>The member ended itself after an error.</summary>
    Failed,

    /// <summary>A fatal signal ended the member.</summary>
    Crashed,

    /// <summary>The member recorded no end, and its machine has not restarted since.</summary>
    Killed,

    /// <summary>The member recorded no end, and its machine has restarted, or is another one.</summary>
    Rebooted,
}
