using System.Runtime.InteropServices;
using System.Text;
using KvStore.Mvcc;
using KvStore.Node;
using KvStore.Protocol.Tops;

namespace KvStore.Api;

/// <summary>
/// Builds one `kvctl top` report from the recorded key accesses, the watchers and the index. Single use; not
/// thread-safe.
/// </summary>
internal sealed class TopCount(PrefixRule rule, int rowsMax)
{
    private readonly NameTally _prefixes = new(rowsMax);
    private readonly NameTally _users = new(rowsMax);
    private readonly NameTally _clients = new(rowsMax);
    private UseCounts _total;

    /// <summary>
    /// Builds the report from the key accesses recorded between <paramref name="from"/> and <paramref name="to"/>,
    /// inclusive.
    /// </summary>
    public TopResponse Run(
        MvccReader index,
        ListedWatcher[] watchers,
        List<ReadOnlyMemory<byte>> blocks,
        long from,
        long to
    )
    {
        var stored = new StoredPrefixes(index, rule);
        Count();
        var names = stored.Names(rowsMax, out var isTruncated);
        foreach (var name in names)
            _prefixes.Include(name);
        NameTally[] tallies = [_prefixes, _users, _clients];
        if (tallies.Any(static tally => tally.IsTruncated))
        {
            isTruncated = true;
            _total = default;
            foreach (var tally in tallies)
                tally.BeginSecondCount();
            Count();
        }

        return Rows(stored, isTruncated);

        void Count()
        {
            AddWatchers(watchers);
            foreach (var block in blocks)
                AddRecords(block, from, to);
        }
    }

    private void AddWatchers(ListedWatcher[] watchers)
    {
        Span<byte> encoded = stackalloc byte[TopOptions.NameBytesMax];
        (string? Text, byte[] Bytes) user = (null, []);
        foreach (var (sink, key) in watchers)
        {
            var stream = (WatchQueue)sink;
            if (stream.User != user.Text)
                user = (stream.User, encoded[..CallRecorder.WriteUser(stream.User, encoded)].ToArray());
            Add(UseKinds.Watcher, 0, stream.Client, user.Bytes, key);
        }
    }

    private void AddRecords(ReadOnlyMemory<byte> rest, long from, long to)
    {
        while (!rest.IsEmpty)
        {
            var head = MemoryMarshal.Read<UseHead>(rest.Span);
            if (head.Time >= from && head.Time <= to)
                Add(
                    head.Kinds,
                    head.Bytes,
                    rest[UseHead.Size..head.UserStart],
                    rest[head.UserStart..head.KeyStart],
                    rest[head.KeyStart..head.RecordBytes]
                );
            rest = rest[head.RecordBytes..];
        }
    }

    private void Add(
        UseKinds kinds,
        long bytes,
        ReadOnlyMemory<byte> client,
        ReadOnlyMemory<byte> user,
        ReadOnlyMemory<byte> key
    )
    {
        if (!key.Span.StartsWith(rule.Prefix))
            return;
        _total.Add(kinds, bytes);
        _users.Add(user, kinds, bytes);
        _clients.Add(client, kinds, bytes);
        if (!key.IsEmpty)
            _prefixes.Add(key[..rule.NameLength(key.Span, out _)], kinds, bytes);
    }

    private TopResponse Rows(StoredPrefixes stored, bool isTruncated)
    {
        var response = new TopResponse { Total = _total.ToRow(rule.Prefix), Truncated = isTruncated };
        (response.Total.Keys, response.Total.Bytes) = stored.Total;
        foreach (var (name, counts) in _prefixes.Counts)
        {
            var row = counts.ToRow(name.Span);
            (row.Keys, row.Bytes) = stored.SizeOf(name.Span, out var isKey);
            row.IsKey = isKey;
            response.Prefixes.Add(row);
        }

        foreach (var (name, counts) in _users.Counts)
            response.Users.Add(counts.ToRow(name.Span));
        foreach (var (address, counts) in _clients.Counts)
            response.Clients.Add(counts.ToRow(Encoding.UTF8.GetBytes(CallRecorder.ClientText(address.Span))));
        return response;
    }
}
