using System.Text;
using Google.Protobuf;

namespace KvStore.Ctl;

/// <summary>
/// Recognizes the slips that make `import --delete-missing` destroy keys that it was not meant for. It judges the
/// planned steps, so an import that destroys nothing is never refused.
/// </summary>
/// <param name="source">The prefix of the keys in the file.</param>
/// <param name="target">The prefix of the keys in the cluster.</param>
internal sealed class DeletionGuard(ByteString source, ByteString target)
{
    public required bool NamesItsPrefix { get; init; }

    public required bool HasKeys { get; init; }

    public required bool IsUtf16 { get; init; }

    /// <summary>Why a deletion or a change is probably not meant, or null.</summary>
    public string? DoubtAbout(PlannedStep step)
    {
        if (PrefixNeighbours.DoubtAbout(target, step.Key) is { } doubt)
            return doubt;
        if (step.Action != PlannedAction.Delete)
            return null;
        if (!NamesItsPrefix)
            return "etcdctl's output does not show that it has all keys of the prefix; use `kvctl export`";
        if (!HasKeys)
            return "the file has no keys, as after an export of a mistyped prefix or from another cluster";
        if (IsUtf16 && !Ascii.IsValid(step.Key.Span))
            return "the file is UTF-16, so PowerShell may have garbled this key; export with --output";
        if (source.IsEmpty || source == target)
            return null;
        if (source.Span.EndsWith("/"u8) != target.Span.EndsWith("/"u8))
            return $"only one of the prefixes {Quote(source)} and {Quote(target)} ends with a slash";
        if (source.Span.StartsWith(target.Span) || !target.Span.ContainsAnyExcept(PrefixNeighbours.Separators))
            return $"--dest-prefix {Quote(target)} seems to lack its last part, as with an unset variable";
        return null;
    }

    /// <summary>Why deleting is probably not meant if the destination has none of the file's keys, or null.</summary>
    public string? DoubtWithoutSharedKeys() =>
        source == target ? null : $"no key under --dest-prefix {Quote(target)} is in the file, as with a wrong prefix";

    private static string Quote(ByteString prefix) => GoText.Quote(GoText.OfBytes(prefix));
}
