using KvStore.Node;

namespace KvStore.Ctl;

/// <summary>
/// Shows what a replacement is waiting for: on a terminal in one line that changes. Without a terminal it writes a line
/// now and then, but only while the new member catches up. A problem always gets a line that stays.
/// </summary>
internal sealed class ReplacementProgress(TextWriter errors, bool hasTerminal, TimeProvider time) : IDisposable
{
    /// <summary>Time between progress lines. A faster replacement writes nothing into a script's log.</summary>
    private static readonly TimeSpan _repeatInterval = TimeSpan.FromSeconds(10);

    private string _shown = "";
    private (long At, bool HadProblem)? _written;

    public void Show(ReplacementState state)
    {
        var behind = state.Joining is { } joining ? CatchUpLine.Parse(GoText.Of(joining.CatchingUp)) : null;
        if (behind is not null && (behind.HasProblem || !hasTerminal))
            WriteIfDue(behind);
        var text = Text(state, behind);
        if (!hasTerminal || text == _shown)
            return;
        errors.Write("\r" + text.PadRight(_shown.Length));
        errors.Flush();
        _shown = text;
    }

    /// <summary>Ends the progress line, so that other output begins on a new one.</summary>
    public void End()
    {
        if (_shown.Length > 0)
            errors.Write("\n");
        errors.Flush();
        _shown = "";
    }

    public void Dispose() => End();

    private void WriteIfDue(CatchUpLine behind)
    {
        _written ??= (time.GetTimestamp(), HadProblem: false);
        var (at, hadProblem) = _written.Value;
        if (behind.HasProblem == hadProblem && time.GetElapsedTime(at) < _repeatInterval)
            return;
        _written = (time.GetTimestamp(), behind.HasProblem);
        End();
        errors.Write($"{behind}\n");
        errors.Flush();
    }

    /// <summary>
    /// Describes the replacement's progress in one short line. `behind` is the leader's report on the new member's
    /// catching up; a leader of an older release sends none. A member publishes its name only when it has caught up.
    /// </summary>
    private static string Text(ReplacementState state, CatchUpLine? behind) =>
        state.Joining switch
        {
            null => "adding the new member",
            { Changing: true } or { Member.IsLearner: false } =>
                "the new member votes; completing the membership change",
            _ when behind is not null => behind.HasProblem
                ? "the new member cannot catch up"
                : behind.Text[(behind.Text.IndexOf(':', StringComparison.Ordinal) + 1)..].TrimStart(),
            { Member.Name.Length: 0 } => "waiting for the new member to start",
            { Active: false } => "waiting for the new member to answer",
            var joining => $"catching up: {joining.MatchIndex} of {state.LastIndex} entries",
        };
}
