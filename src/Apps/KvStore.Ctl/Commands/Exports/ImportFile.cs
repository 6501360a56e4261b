using Google.Protobuf;
using KvStore.Client;

namespace KvStore.Ctl;

/// <summary>
/// The keys that an import is to write: those of its file that --prefix selects, renamed by --dest-prefix, and sorted.
/// </summary>
internal sealed class ImportFile(Invocation call) : IDisposable
{
    private readonly ByteString? _selected = BytesOf(call, ImportCommand.PrefixFlag);
    private readonly ByteString? _destination = BytesOf(call, ImportCommand.DestPrefixFlag);
    private readonly int _sendBytesMax = GlobalFlags.SendBytesMax(call.Line);

    public KeySorter Keys { get; } = new(call.Environment.SortSpace);

    /// <summary>The number of the file's keys that lack --prefix.</summary>
    public long LeftOut { get; private set; }

    /// <summary>Set by <see cref="Read"/> if --dest-prefix gives the keys other names.</summary>
    public ByteString? NewPrefix { get; private set; }

    /// <summary>Set by <see cref="Read"/> if the import deletes.</summary>
    public DeletionGuard? Guard { get; private set; }

    /// <summary>Reads and checks the whole file, and returns the range of the cluster to compare with it.</summary>
    public KeyRange Read(bool deletesMissing)
    {
        var path = call.Arguments.FirstOrDefault("-");
        using var file = path == "-" ? null : Open(path);
        var json = new JsonTokens(
            file ?? call.Environment.InputBytes,
            file is null ? "standard input" : path,
            call.InputLimit.BytesMax
        );
        var reader = new ExportReader(json);
        reader.Read(record => Add(record, _selected ?? reader.Prefix, json));
        if (Keys.Count == 0 && LeftOut > 0)
            throw CtlException.BadArguments(
                "no key of the file has that --prefix; to put the keys under another prefix, use --dest-prefix"
            );
        if (deletesMissing && reader.Prefix is { } exported && !_selected!.Span.StartsWith(exported.Span))
            throw CtlException.BadArguments(
                $"the file has only the prefix {GoText.Quote(GoText.OfBytes(exported))}, so --delete-missing needs a --prefix that begins with it"
            );
        NewPrefix = _destination == (_selected ?? reader.Prefix) ? null : _destination;
        var filled = RefuseDuplicates(json);
        var prefix = _destination ?? _selected ?? reader.Prefix ?? ByteString.Empty;
        // An empty prefix is more often an unset shell variable than the wish to delete in the whole store.
        if (deletesMissing && prefix.IsEmpty && !(reader.Prefix is { IsEmpty: true } && _selected!.IsEmpty))
            throw CtlException.BadArguments(
                "with an empty prefix, --delete-missing would delete in the whole store; that needs an export of all keys"
            );
        if (deletesMissing)
            Guard = new DeletionGuard(_selected!, prefix)
            {
                NamesItsPrefix = reader.Prefix is not null,
                HasKeys = Keys.Count > 0,
                IsUtf16 = json.IsUtf16,
            };
        return filled is null || deletesMissing ? KeyRange.Prefix(prefix.ToByteArray()) : filled.Value;
    }

    public void Dispose() => Keys.Dispose();

    private static ByteString? BytesOf(Invocation call, Flag<string> flag) =>
        call.IsGiven(flag) ? GoText.ToBytes(call.Value(flag)) : null;

    private static FileStream Open(string path)
    {
        try
        {
            return File.OpenRead(GoText.ToFilePath(path));
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            throw CtlException.Failure(OsErrorText.Of("open", path, failed));
        }
    }

    private void Add(KeyRecord record, ByteString? prefix, JsonTokens json)
    {
        call.Stopping.ThrowIfCancellationRequested();
        if (prefix is not null && !record.Key.Span.StartsWith(prefix.Span))
        {
            LeftOut++;
            return;
        }

        if (_destination is not null)
        {
            if (prefix is null)
                throw CtlException.BadArguments("for etcdctl's output, --dest-prefix needs --prefix");
            record.Pair.Key = ByteString.CopyFrom([.. _destination.Span, .. record.Key.Span[prefix.Length..]]);
        }

        if (record.Key.IsEmpty)
            throw json.Error("without its prefix, the key is empty");
        if (record.Pair.CalculateSize() > _sendBytesMax)
            throw json.Error("the value is too large; raise --max-request-bytes on the members and for kvctl");
        Keys.Add(record);
    }

    /// <summary>Refuses a key that occurs twice. Returns the range from the first key to the last, if any.</summary>
    private KeyRange? RefuseDuplicates(JsonTokens json)
    {
        KeyRecord? first = null;
        KeyRecord? last = null;
        foreach (var record in Keys.Read())
        {
            call.Stopping.ThrowIfCancellationRequested();
            if (record.Key == last?.Key)
                throw json.Error(
                    record.Line,
                    $"the key {GoText.Quote(GoText.OfBytes(record.Key))} is also in line {Rows.Number(last.Line)}"
                );
            first ??= record;
            last = record;
        }

        if (first is null || last is null)
            return null;
        return KeyRange.Between(first.Key.ToByteArray(), KeyRanges.Behind(last.Key).ToByteArray());
    }
}
