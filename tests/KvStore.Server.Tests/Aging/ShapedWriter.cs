using Google.Protobuf;
using KvStore.Client;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;

namespace KvStore.Server.Tests;

/// <summary>Writes the transactions of a <see cref="DataShape"/>, one at a time.</summary>
internal sealed class ShapedWriter(DataShape shape, Prng prng)
{
    private long _firstStep;

    /// <summary>After a failure, the next call repeats the same steps, so that the data keeps its size.</summary>
    public async Task WriteAsync(KvClient client)
    {
        var txn = new TxnRequest();
        var overwritten = new HashSet<ByteString>();
        for (var step = _firstStep; step < _firstStep + shape.StepsPerTxn; step++)
        {
            foreach (var (index, group) in shape.Groups.Index().Reverse())
            {
                var isFull = step >= group.Keys;
                // A transaction may put a key only once.
                ByteString key;
                do key = Key(index, isFull && !group.IsQueue ? prng.Below(group.Keys) : step);
                while (!overwritten.Add(key));
                txn.Success.Add(
                    new RequestOp
                    {
                        RequestPut = new() { Key = key, Value = DrawValue(group) },
                    }
                );
                if (isFull && group.IsQueue)
                    txn.Success.Add(
                        new RequestOp { RequestDeleteRange = new() { Key = Key(index, step - group.Keys) } }
                    );
            }
        }

        await client.Kv.TxnAsync(txn);
        _firstStep += shape.StepsPerTxn;
    }

    /// <summary>Removes all old versions. The put makes a revision that is not compacted yet.</summary>
    public static async Task CompactAsync(KvClient client)
    {
        var put = await client.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("compacted") });
        await client.Kv.CompactAsync(new CompactionRequest { Revision = put.Header.Revision, Physical = true });
    }

    private static ByteString Key(int group, long number) => ByteString.CopyFromUtf8($"/data/{group}/{number:d9}");

    private ByteString DrawValue(KeyGroup group)
    {
        var spread = group.ValueBytes * shape.SpreadPercent / 100;
        var value = new byte[group.ValueBytes + prng.Between(-spread, spread)];
        Random.Shared.NextBytes(value.AsSpan(0, group.Compresses ? value.Length / 2 : value.Length));
        return UnsafeByteOperations.UnsafeWrap(value);
    }
}
