using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.StateMachine;
using static KvStore.EtcdFormat.Tests.EtcdLogWriter;

namespace KvStore.EtcdFormat.Tests;

/// <summary>Unusual records that etcd accepts, in its database or its log, must not be treated as damage.</summary>
public sealed class OddRecordTests
{
    private static readonly byte[] _latin = [(byte)'j', 0xFC];
    private static readonly byte[] _other = [(byte)'j', 0xFD];

    [Fact]
    public void Records_SurviveTheImport_AndASnapshotOfIt()
    {
        byte[][] odd =
        [
            Message((1, 7), (2, "z"), (3, "a")),
            Message((3, new byte[] { 0 })),
            Message((3, new byte[] { 0 })),
        ];
        var file = SnapshotFixture.FileOf(
            ("alarm", [(Message((1, 5)), []), (Message((1, 5), (2, 9)), []), (Message((2, 2)), [])]),
            ("authRoles", [(_latin, Message((1, _latin), (2, odd[0]), (2, odd[1]), (2, odd[2])))]),
            ("authUsers", [(_latin, Message((1, _latin), (2, "hash"), (3, _latin))), (_other, Message((1, _other)))]),
            ("key", [])
        );
        for (var round = 0; round < 2; round++)
        {
            using var store = Imported(file);
            var state = SnapshotFixture.Start(store);
            state.Auth.UserNames.Should().Equal(@"j\xfc", @"j\xfd");
            state.Auth.FindUser(@"j\xfc")!.Roles.Should().Equal(@"j\xfc");
            state.Auth.PermissionsOf(@"j\xfc").Should().HaveCount(3);
            state
                .Alarms.Alarms.Select(static alarm => ((int)alarm.Kind, alarm.Member.Value))
                .Should()
                .Equal((0, 5), (2, 0), (9, 5));
            AlarmTable
                .Suspects(state.Alarms.Alarms, new MemberId(1))
                .Should()
                .BeTrue("the alarm CORRUPT names no member");
            file = Saved(store);
        }
    }

    [Fact]
    public void Names_ThatWouldCollide_AreRefused()
    {
        var spelled = @"j\xfc"u8.ToArray();
        var file = SnapshotFixture.FileOf(
            ("authUsers", [(spelled, Message((1, spelled))), (_latin, Message((1, _latin)))]),
            ("key", [])
        );
        Invoking(() => Imported(file))
            .Should()
            .ThrowExactly<StorageException>()
            .Which.Message.Should()
            .Contain(@"both spelled j\xfc");
    }

    [Fact]
    public void Entries_WithNamesThatAreNotUtf8_AreApplied()
    {
        using var store = SnapshotFixture.NewStore();
        var state = SnapshotFixture.Start(store);
        byte[][] entries =
        [
            EtcdMember.Request(1100, (1, _latin), (4, "YQ==")),
            EtcdMember.Request(1200, (1, _other)),
            EtcdMember.Request(1104, (1, _latin), (2, _other)),
            EtcdMember.Request(1203, (1, _other), (2, Message((1, 2), (2, _latin)))),
            EtcdMember.Request(1103, (1, _latin), (2, _other), (3, "Yg==")),
            EtcdMember.Request(1100, (1, "root")),
            EtcdMember.Request(1104, (1, "root"), (2, "root")),
            EtcdMember.Request(1000),
            Message((4, Message((1, _latin))), (100, Message((1, 1), (2, _latin), (3, 8)))),
        ];
        foreach (var data in entries)
        {
            var entry = EtcdRequests.Translate(
                new EtcdEntry(new Term(2), state.State.Index.Next, IsMembership: false, data),
                EtcdMember.Places
            );
            state.Apply(entry, default).Error.Should().BeNull($"entry {entry.Index} is valid");
        }

        state.Auth.FindUser(@"j\xfc")!.PasswordHash.ToArray().Should().Equal("b"u8.ToArray());
    }

    /// <summary>
    /// A restore with --bump-revision leaves an empty record, which etcd's hash includes. The hash that members compare
    /// with each other omits that record, because earlier releases drop it.
    /// </summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Bump_StaysInTheHash_AndInSnapshots(bool isWrittenSince)
    {
        List<(byte[] Key, byte[] Value)> pairs = [Pair(2), Pair(1003)];
        pairs = pairs[..(isWrittenSince ? 2 : 1)];
        List<(byte[] Key, byte[] Value)> all = [pairs[0], (Place(1002), []), .. pairs[1..]];
        var file = SnapshotFixture.FileOf(("key", all), ("meta", [("scheduledCompactRev"u8.ToArray(), Place(1002))]));
        for (var round = 0; round < 2; round++)
        {
            using var store = Imported(file);
            (HashOf(store, isForMembers: false), HashOf(store, isForMembers: true)).Should().Be((Sum(all), Sum(pairs)));
            file = Saved(store);
        }

        using var restored = SnapshotFixture.NewStore();
        var raised = SnapshotImport.Run(SnapshotFixture.Open(file), restored, bump: 50);
        HashOf(restored, isForMembers: false)
            .Should()
            .Be(Sum([.. pairs, (Place(raised.Value), [])]), "only the last bump counts");

        static uint Sum(List<(byte[] Key, byte[] Value)> records) =>
            Crc32C.Of([.. "key"u8, .. records.SelectMany(static record => record.Key.Concat(record.Value))]);
    }

    private static (byte[], byte[]) Pair(long revision) =>
        (Place(revision), Message((1, $"k{revision}"), (2, revision), (3, revision), (4, 1)));

    private static byte[] Place(long revision)
    {
        var key = new byte[EtcdFile.RevisionBytes];
        EtcdFile.WriteRevision(key, new ItemRevision(new Revision(revision), 0), isTombstone: false);
        return key;
    }

    private static uint HashOf(IOrderedStore store, bool isForMembers)
    {
        using var view = MvccStore.Open(store, new MvccOptions(), NoTrace.Instance).OpenView();
        var hash = view.BeginHash(Revision.Zero, isForMembers);
        while (!hash.Next(1)) { }

        return hash.Value;
    }

    private static IOrderedStore Imported(byte[] file)
    {
        var store = SnapshotFixture.NewStore();
        SnapshotImport.Run(SnapshotFixture.Open(file), store, bump: 0);
        return store;
    }

    private static byte[] Saved(IOrderedStore store) =>
        [.. SnapshotImage.Of(store, static () => true)!.Pieces(4096).SelectMany(static piece => piece.ToArray())];
}
