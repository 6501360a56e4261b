using System.Buffers;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Simulation;

namespace KvStore.Node.Tests;

/// <summary>
/// An overlay that keeps changes to files or a store in memory must behave like a copy that is really changed, and must
/// leave the original untouched.
/// </summary>
public sealed class UnwrittenDataTests
{
    private const int Seeds = 20;
    private const int Steps = 60;

    [Fact]
    public void Files_AfterRandomChanges_EqualARealDisk()
    {
        for (var seed = 1UL; seed <= Seeds; seed++)
        {
            var original = new SimulatedDisk(new Prng(seed));
            var twin = new SimulatedDisk(new Prng(seed));
            foreach (var disk in new[] { original, twin })
            {
                disk.CreateDirectory("d");
                Change(disk, new Prng(seed), Steps);
            }

            var before = Contents(original);
            var unwritten = new UnwrittenFiles(original);
            for (var step = 1UL; step <= Steps; step++)
            {
                Change(unwritten, new Prng((seed << 16) + step), steps: 1);
                Change(twin, new Prng((seed << 16) + step), steps: 1);
                Contents(unwritten).Should().Be(Contents(twin));
            }

            Contents(original).Should().Be(before);
        }
    }

    [Fact]
    public void Store_AfterRandomWrites_EqualsARealStore()
    {
        for (var seed = 1UL; seed <= Seeds; seed++)
        {
            var prng = new Prng(seed);
            var stores = new SimulatedStoreProvider(prng.Fork(), new SimulatedStoreOptions());
            var original = stores.Open("original");
            using var twin = stores.Open("twin");
            Write(prng, count: 12, original, twin);
            var before = Pairs(original, [], []);
            using var unwritten = new UnwrittenStores(_ => original).Open("original");
            for (var step = 0; step < Steps; step++)
            {
                Write(prng, count: 1, unwritten, twin);
                var from = Key(prng);
                var to = Key(prng);
                Pairs(unwritten, from, []).Should().Be(Pairs(twin, from, []));
                if (from[0] <= to[0])
                    Pairs(unwritten, from, to).Should().Be(Pairs(twin, from, to));
                Value(unwritten, from).Should().Be(Value(twin, from));
            }

            Pairs(original, [], []).Should().Be(before);
        }
    }

    private static void Change(IFileSystem files, Prng prng, int steps)
    {
        for (var step = 0; step < steps; step++)
        {
            var path = $"d/{prng.Below(3UL)}";
            var offset = (long)prng.Below(40UL);
            var action = prng.Below(10UL);
            if (action == 0 || !files.Exists(path))
                files.Create(path).Dispose();
            else if (action == 1)
                files.Delete(path);
            else if (action == 2)
                files.Rename(path, path == "d/0" ? "d/1" : "d/0");
            else
            {
                using var file = files.Open(path);
                if (action == 3)
                    file.Truncate(Math.Min(offset, file.Length));
                else if (action == 4)
                    file.Preallocate(offset);
                else
                    file.WriteAt(offset, BitConverter.GetBytes(prng.Below(ulong.MaxValue)));
            }
        }
    }

    /// <summary>Reads in small pieces, so that reads begin and end inside writes.</summary>
    private static string Contents(IFileSystem files)
    {
        var parts = new List<string>();
        var piece = new byte[7];
        foreach (var name in files.List("d"))
        {
            using var file = files.Open("d/" + name);
            parts.Add($"{name}:{file.Length}");
            for (var offset = 0L; file.ReadAt(offset, piece) is > 0 and var length; offset += length)
                parts.Add(Convert.ToHexString(piece, 0, length));
        }

        return string.Join(' ', parts);
    }

    private static byte[] Key(Prng prng) => [(byte)prng.Below(16UL)];

    private static void Write(Prng prng, int count, params IOrderedStore[] stores)
    {
        var batch = new StoreBatch();
        for (var i = 0; i < count; i++)
        {
            if (prng.Below(3UL) == 0)
                batch.Delete(Key(prng));
            else
                batch.Put(Key(prng), Key(prng));
        }

        foreach (var store in stores)
            store.Write(batch);
    }

    private static string? Value(IOrderedStore store, byte[] key)
    {
        var value = new ArrayBufferWriter<byte>();
        return store.TryGet(key, value) ? Convert.ToHexString(value.WrittenSpan) : null;
    }

    private static string Pairs(IOrderedStore store, byte[] from, byte[] to)
    {
        var pairs = new List<string>();
        using var scan = store.Scan(from, to);
        while (scan.MoveNext())
            pairs.Add($"{Convert.ToHexString(scan.Key)}={Convert.ToHexString(scan.Value)}");
        return string.Join(' ', pairs);
    }
}
