using System.Security.Cryptography;
using Google.Protobuf;
using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Mvcc;
using KvStore.Simulation;

namespace KvStore.EtcdFormat.Tests;

/// <summary>A snapshot file is the same whether its layout comes from the key table or from the values.</summary>
public sealed class SnapshotLayoutTests : IDisposable
{
    private const string Directory = "db";
    private const long NoLimit = long.MaxValue;

    private readonly SimulatedStoreProvider _stores = new(new Prng(1), new SimulatedStoreOptions());
    private readonly IOrderedStore _store;

    public SnapshotLayoutTests() => _store = _stores.Open(Directory);

    public void Dispose() => _store.Dispose();

    /// <summary>A change of this hash changes the files that users get, so it needs a reason.</summary>
    [Fact]
    public void File_OfAFixedStore_HasTheKnownBytes()
    {
        Fill(seed: 1);
        Convert.ToHexString(SHA256.HashData(FileFromValues())).Should().StartWith("36EE58BD9E977EB6EA1C");
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Layout_FromTheKeyTable_ReadsNoValue_AndGivesTheSameFile(ulong seed)
    {
        Fill(seed);
        Damage(FirstKeyOf('R'));
        var image = LayOut(NoLimit);
        _stores.Mend();
        FileOf(image).Should().Equal(FileFromValues());
    }

    [Fact]
    public void Layout_WithoutMemoryForTheSizes_ReadsTheValues()
    {
        Fill(seed: 1);
        FileOf(LayOut(memoryBytesMax: 10_000)).Should().Equal(FileFromValues());
        Damage(FirstKeyOf('R'));
        Invoking(() => LayOut(memoryBytesMax: 10_000)).Should().ThrowExactly<StorageException>();
    }

    [Fact]
    public void KeyTable_ThatIsUnreadable_ChangesNothing()
    {
        Fill(seed: 1);
        Damage(FirstKeyOf('k'));
        FileOf(LayOut(NoLimit)).Should().Equal(FileFromValues());
    }

    [Theory]
    [InlineData("6B61", "01010001")] // no revision
    [InlineData("6B6100000000000F00000000000000000000", "0101")] // no size
    [InlineData("6B6100000000000F00000000000000000000", "010100FFFFFFFF0F")] // a size of 4 GiB
    [InlineData("6B6100000000000F00000000000000000000", "010100F0FFFFFF07")] // a size just below 2 GiB
    [InlineData("6B6180000000000000000000000000000000", "01010001")] // a negative revision
    [InlineData("6B6100000000000000020000000000000000", "01010001")] // the revision of another key
    public void KeyTable_WithAMalformedRow_ChangesNothing(string key, string row)
    {
        Fill(seed: 1);
        Put(Convert.FromHexString(key), Convert.FromHexString(row));
        FileOf(LayOut(NoLimit)).Should().Equal(FileFromValues());
    }

    [Fact]
    public void KeyTable_WithAWrongSize_FailsBeforeTheHash()
    {
        Fill(seed: 1);
        Put(FirstKeyOf('k'), Convert.FromHexString("010100808040"));
        var lengths = new List<int>();

        var saving = () =>
        {
            foreach (var piece in LayOut(NoLimit).Pieces(BoltFormat.PageBytes))
                lengths.Add(piece.Length);
        };

        saving.Should().ThrowExactly<StorageException>().Which.Failure.Should().Be(StorageFailure.Corrupt);
        lengths.Should().NotBeEmpty().And.NotContain(SnapshotImage.SumBytes);
    }

    [Fact]
    public void Layout_WhoseCallerHasGone_IsReadNoFurther()
    {
        Fill(seed: 1);
        var questions = 0;
        SnapshotImage.Of(_store, NoLimit, () => ++questions < 100).Should().BeNull();
        questions.Should().Be(101);
    }

    /// <summary>
    /// Writes transactions of puts and deletions, with values up to beyond a leaf's size, and a bump.
    /// </summary>
    private void Fill(ulong seed)
    {
        const int Bump = 400;
        var prng = new Prng(seed);
        var batch = new StoreBatch();
        var scratch = new ByteWriter();
        StoredRevisions.PutBump(batch, new Revision(Bump));
        foreach (var main in Enumerable.Range(2, 800).Where(static main => main != Bump))
        {
            var changes = 1 + prng.Below(3);
            for (var sub = 0; sub < changes; sub++)
            {
                var isTombstone = prng.Chance(1, 4);
                var pair = new KeyValue { Key = ByteString.CopyFromUtf8($"key{prng.Below(300)}") };
                if (!isTombstone)
                {
                    pair.CreateRevision = main;
                    pair.ModRevision = main;
                    pair.Version = 1;
                    pair.Value = ByteString.CopyFromUtf8(
                        new string('v', prng.Below(prng.Chance(1, 100) ? 90_000 : 900))
                    );
                }

                var revision = new ItemRevision(new Revision(main), sub);
                StoredRevisions
                    .TryPut(batch, revision, isTombstone, pair.ToByteArray(), scratch, out _)
                    .Should()
                    .BeNull();
            }
        }

        _store.Write(batch);
    }

    private void Put(byte[] key, byte[] value)
    {
        var batch = new StoreBatch();
        batch.Put(key, value);
        _store.Write(batch);
    }

    private byte[] FirstKeyOf(char table) => Convert.FromHexString(SnapshotFixture.Table(_store, table)[0].Key);

    private void Damage(byte[] key) => _stores.Damage(Directory, new SimulatedDamage(DamageKind.Block, key));

    private SnapshotImage LayOut(long memoryBytesMax) => SnapshotImage.Of(_store, memoryBytesMax, static () => true)!;

    private byte[] FileFromValues() => FileOf(SnapshotImage.Of(_store, static () => true)!);

    private static byte[] FileOf(SnapshotImage image) =>
        [.. image.Pieces(32 << 10).SelectMany(static piece => piece.ToArray())];
}
