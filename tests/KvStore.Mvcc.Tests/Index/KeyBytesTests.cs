using KvStore.Primitives;

namespace KvStore.Mvcc.Tests;

public sealed class KeyBytesTests
{
    /// <summary>The random keys have all sizes, including very large sizes.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void KeyBytes_AddedAndFreedAtRandom_ReadBackAndAreReused(ulong seed)
    {
        var prng = new Prng(seed);
        var bytes = new KeyBytes();
        var live = new List<(uint Reference, byte[] Key)>();
        for (var step = 0; step < 20_000; step++)
        {
            if (live.Count > 0 && prng.Chance(live.Count, 400))
            {
                var index = prng.Below(live.Count);
                bytes[live[index].Reference].SequenceEqual(live[index].Key).Should().BeTrue();
                bytes.Free(live[index].Reference);
                live.RemoveAt(index);
                continue;
            }

            var key = new byte[
                prng.Below(200) switch
                {
                    0 => prng.Below(1 << 19),
                    < 5 => prng.Below(1 << 14),
                    _ => 1 + prng.Below(600),
                }
            ];
            prng.Fill(key);
            live.Add((bytes.Add(key), key));
            live[^1].Reference.Should().NotBe(0u);
        }

        live.Select(entry => entry.Reference).Distinct().Should().HaveCount(live.Count);
        Assert.All(live, entry => bytes[entry.Reference].SequenceEqual(entry.Key).Should().BeTrue());
        var capacity = bytes.CapacityBytes;
        capacity.Should().BeInRange(bytes.UsedBytes, 64 << 20);
        foreach (var (reference, _) in live)
            bytes.Free(reference);
        bytes.UsedBytes.Should().Be(0);
    }

    /// <summary>
    /// A huge key gets an array of its own. Even as the first key, it must not get reference 0, which means "no key".
    /// </summary>
    [Fact]
    public void KeyBytes_FirstKeyIsHuge_HasAReference()
    {
        var bytes = new KeyBytes();
        var key = new byte[2 << 20];
        key[^1] = 7;
        var reference = bytes.Add(key);
        reference.Should().NotBe(0u);
        bytes[reference].SequenceEqual(key).Should().BeTrue();
        bytes.Free(reference);
        var again = bytes.Add(key);
        again.Should().Be(reference);
    }
}
