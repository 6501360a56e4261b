using System.Buffers.Binary;
using KvStore.Primitives;
using KvStore.Protocol.Mvcc;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>Reads the keys of a stopped member's data, around any lost values. One thread.</summary>
public sealed class RecoveredKeys(RecoveredData data)
{
    /// <summary>The oldest revision that can be read.</summary>
    public Revision Compacted => data.Keys.Compacted;

    /// <summary>The seconds that each lease had left when the member last saved them, by the lease's ID.</summary>
    public Dictionary<long, long> LeaseSeconds()
    {
        var seconds = new Dictionary<long, long>();
        var table = StateTables.Leases[0];
        using var scan = data.Store.Scan([table], [(byte)(table + 1)]);
        while (scan.MoveNext())
            seconds[BinaryPrimitives.ReadInt64BigEndian(scan.Key[1..])] = StateTables.SecondsLeftOf(scan.Value);
        return seconds;
    }

    /// <summary>Reports each key of a range in order: with its value, or as lost if that cannot be read.</summary>
    public void Read(
        ReadOnlySpan<byte> key,
        ReadOnlySpan<byte> end,
        Revision at,
        Action<KeyValue> onPair,
        Action<ReadOnlySpan<byte>> onLost
    )
    {
        var pair = new ByteWriter();
        for (var cursor = data.Keys.Seek(key, end, at); cursor.MoveNext(); )
        {
            if (data.Values?.IsLost(cursor.Version.Modified) == true)
            {
                onLost(cursor.Key);
                continue;
            }

            pair.Clear();
            data.Keys.CopyKeyValue(cursor.Version, pair);
            onPair(KeyValue.Parser.ParseFrom(pair.WrittenSpan));
        }
    }
}
