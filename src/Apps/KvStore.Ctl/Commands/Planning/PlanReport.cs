using System.Text.Json.Nodes;

namespace KvStore.Ctl;

/// <summary>Prints a line on standard output for each finished step of a plan, and counts the steps.</summary>
internal sealed class PlanReport(Invocation call, ValueDisplay? display)
{
    /// <summary>An error names at most this many keys of a kind, if standard output lists all.</summary>
    private const int NamesMax = 10;

    private readonly bool _isJson = call.WantsJson;
    private readonly long[] _counts = new long[Enum.GetValues<PlannedAction>().Length];
    private readonly List<(PlannedAction Action, string Name)> _named = [];

    public long Total => _counts.Sum();

    public long Written => Count(PlannedAction.Create) + Count(PlannedAction.Change) + Count(PlannedAction.Delete);

    public string Changes =>
        FormattableString.Invariant(
            $"{Count(PlannedAction.Create)} created, {Count(PlannedAction.Change)} changed, {Count(PlannedAction.Delete)} deleted"
        );

    public static string Quote(PlannedStep step) => GoText.Quote(GoText.OfBytes(step.Key));

    /// <summary>Takes a step with the action that was finally taken.</summary>
    public void Add(PlannedStep step)
    {
        if (++_counts[(int)step.Action] <= NamesMax || step.Action == PlannedAction.TooLarge)
            _named.Add((step.Action, Quote(step)));
        if (step.Action is not (PlannedAction.None or PlannedAction.TooLarge))
            Print(step);
    }

    public long Count(PlannedAction action) => _counts[(int)action];

    /// <summary>The keys with this action, for an error. Null if there are none.</summary>
    public string? Names(PlannedAction action)
    {
        var names = _named.Where(key => key.Action == action).Select(static key => key.Name).ToList();
        var more = Count(action) > names.Count ? $" and {Rows.Number(Count(action) - names.Count)} more" : "";
        return names.Count == 0 ? null : string.Join(", ", names) + more;
    }

    public void MentionSkipped()
    {
        if (Count(PlannedAction.Held) is > 0 and var held)
            call.Errors.Write(
                $"keys that are skipped because they belong to a living lease: {Rows.Number(held)}; {PlanLeases.ChangeFlag} writes them\n"
            );
        if (Count(PlannedAction.Skip) is > 0 and var skipped)
            call.Errors.Write(
                $"keys that are skipped because their lease is gone: {Rows.Number(skipped)}; --without-lease puts them, and they never expire\n"
            );
    }

    private void Print(PlannedStep step)
    {
        var action = step.Action switch
        {
            PlannedAction.Create => "create",
            PlannedAction.Change => "change",
            PlannedAction.Delete => "delete",
            PlannedAction.Keep => "keep",
            PlannedAction.Differs => "differs",
            PlannedAction.Busy => "busy",
            _ => "skip",
        };
        var note = step.Action switch
        {
            PlannedAction.Keep => " (newer)",
            PlannedAction.Differs => " (not overwritten)",
            PlannedAction.Skip => " (its lease is gone)",
            PlannedAction.Held => " (it belongs to a living lease)",
            PlannedAction.Busy => " (changed by somebody else meanwhile)",
            _ => step.IsLeaseGone ? " (without its lease, which is gone)" : "",
        };
        if (!_isJson)
        {
            call.Output.Write($"{action} {Quote(step)}{note}\n");
            if (step.Writes)
                display?.WriteRevert(call.Output, step);
            return;
        }

        var json = new JsonObject
        {
            ["action"] = action,
            ["key"] = step.Key.ToBase64(),
            ["value"] = step.Wanted?.Value.ToBase64(),
            ["lease_gone"] = step.IsLeaseGone,
        };
        display?.AddRevert(json, step);
        call.Output.Write(json.ToJsonString() + "\n");
    }
}
