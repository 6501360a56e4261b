using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Commands;
using KvStore.Simulation;
using static KvStore.EtcdFormat.Tests.EtcdLogWriter;
using static KvStore.EtcdFormat.Tests.EtcdMember;

namespace KvStore.EtcdFormat.Tests;

/// <summary>
/// Tests reading an etcd data directory in each state in which etcd can leave it, and which states are refused.
/// </summary>
public sealed class EtcdDirectoryTests
{
    private const string Database = "data/member/snap/db";

    private readonly SimulatedDisk _disk = new(new Prng(1));
    private readonly EtcdMember _etcd = new(self: 1, 1, 2, 3);

    [Theory]
    [InlineData(6, 8, 8, 4)]
    [InlineData(9, 8, 9, 1)]
    [InlineData(12, 8, 12, 0)]
    public void Database_BehindOrAheadOfTheLog_GivesTheCommitIndexAndTheTail(
        ulong applied,
        ulong commit,
        ulong expectedCommit,
        int tail
    )
    {
        _etcd.PutUpTo(10).Log.Save(2, 3, commit);
        _etcd.Applied = applied;
        var read = Read();
        (read.HardState, read.Tail.Count)
            .Should()
            .Be((new HardState(new Term(2), new MemberId(3), new LogIndex(expectedCommit)), tail));
    }

    [Fact]
    public void Entries_OfATermThatWasNotSaved_LeaveNoVoteInIt()
    {
        _etcd.Log.Save(1, 3, 3);
        _etcd.PutUpTo(5);
        Read().HardState.Should().Be(new HardState(new Term(2), MemberId.None, new LogIndex(3)));
    }

    [Fact]
    public void ReceivedSnapshot_ThatHasNotReplacedTheDatabaseYet_IsUsed()
    {
        _etcd.Snapshot(_disk, 20, [1, 2, 3], [1, 2, 3], []);
        _etcd.Log.Save(2, 0, 20);
        Refusal()
            .Should()
            .Contain(
                "neither its database nor data/member/snap/0000000000000014.snap.db has that entry; remove this member"
            );
        _disk.WriteAll(
            "data/member/snap/0000000000000014.snap.db",
            new EtcdMember(2, 1, 2, 3) { Applied = 20 }.Database()
        );
        Read().Applied.Should().Be(new LogIndex(20));
    }

    /// <summary>
    /// The database's "members" bucket is stale: it still has member 3, and member 4 as a learner. etcd refused to add
    /// learner 5.
    /// </summary>
    [Fact]
    public void Members_OfEtcd35_ComeFromTheLog()
    {
        const string Learner = ",\"isLearner\":true";
        _etcd
            .Add(Change(3, 4, Learner), 1)
            .Add(Change(3, 5, Learner), 1)
            .Add(Change(0, 4, ",\"isPromote\":true"), 1)
            .Add(Change(1, 3), 1)
            .Add(
                Message(
                    (1, 9),
                    (2, "PUT"),
                    (3, "/0/members/4/attributes"),
                    (4, """{"name":"four","clientURLs":["http://m4:2379"]}""")
                )
            );
        _etcd.Applied = _etcd.Last;
        _etcd.Listed[4] = Json(4, Learner);
        _etcd.Add(Change(1, 2), 1);
        var members = Read().Members;
        members
            .Members.Select(member => (member.Id.Value, member.Name, member.IsLearner))
            .Should()
            .Equal((1, "", false), (2, "", false), (4, "four", false));
        members.Removed.Should().Equal(new MemberId(3));
    }

    [Fact]
    public void Learner_ThatEtcdListsAsAVoter_GetsNoVoteOrIsRefused()
    {
        _etcd.PutUpTo(5).Snapshot(_disk, 5, listed: [1, 2, 3], voters: [1, 2], learners: [3]);
        _etcd.Applied = 5;
        Read().Members.Members.Select(member => member.IsLearner).Should().Equal(false, false, true);
        _etcd.ClusterBucket["clusterVersion"] = "3.6.0";
        Refusal().Should().Contain("its list of members differs");
    }

    [Fact]
    public void Members_OfEtcd36_ComeFromTheDatabase()
    {
        _etcd.PutUpTo(5).Log.Snapshot(5, 2, [1, 2, 3]);
        _etcd.Applied = 5;
        _etcd.ClusterBucket["clusterVersion"] = "3.6.0";
        Read().Members.Members.Should().HaveCount(3);
    }

    [Fact]
    public void Requests_BecomeCommandsOfTheSameUser()
    {
        _etcd
            .Add(Message((9, Message((1, 5))), (100, Message((2, "alice"), (3, 4)))))
            .Add(Request(8, (1, 1), (2, 5)))
            .Add(Request(1301, (1, 2), (2, Message((1, "two"), (2, "http://a"), (2, "http://b")))))
            .Add(Request(1012, (1, "alice")))
            .Add(Request(1300, (1, "3.5.0")))
            .Add(Message((1, 9), (2, "SYNC")))
            .Add([]);
        Read()
            .Tail.Select(entry => entry.Kind == LogEntryKind.Empty ? null : Command.Parser.ParseFrom(entry.Data.Span))
            .Should()
            .Equal(
                new Command
                {
                    RequestId = 1,
                    Caller = new Caller { User = "alice", AuthRevision = 4 },
                    LeaseRevoke = new() { ID = 5 },
                },
                new Command
                {
                    RequestId = 77,
                    LeaseGrant = new() { ID = 5, TTL = 2 },
                },
                new Command
                {
                    MemberAttributes = new()
                    {
                        MemberId = 2,
                        Name = "two",
                        ClientUrls = { "http://a", "http://b" },
                    },
                },
                null,
                null,
                null,
                null
            );
    }

    [Theory]
    [InlineData("3.4", "it is of etcd 3.4 or older; upgrade")]
    [InlineData("3.5 beside 3.4", "it is of etcd 3.4 or older; upgrade")]
    [InlineData("3.8", "it is of etcd 3.8, and this release reads 3.5 to 3.7")]
    [InlineData("downgrade", "a downgrade of etcd is under way")]
    [InlineData("downgrade in the log", "a downgrade of etcd is under way")]
    [InlineData("v2 key in the log", "keys of the v2 API, such as /old")]
    [InlineData("v2 key in the snapshot", "keys of the v2 API, such as /old")]
    [InlineData("unknown request", "entry 6 of its log has a request of the unknown type 12")]
    [InlineData("plain password", "entry 6 of its log has a password that is not hashed")]
    [InlineData("other term", "entry 5 has term 3 in its database, but term 2 in its log; start etcd on it")]
    [InlineData("change beyond the log", "its database has a change of the members that its log lacks")]
    [InlineData("missing snapshot", "0000000000000002-0000000000000005.snap is missing; remove this member")]
    [InlineData("invalid member", "the record of member 2 is damaged")]
    [InlineData("nothing applied", "etcd has not applied any entry yet")]
    public void Directory_ThatCannotBeConverted_IsRefusedWithTheRemedy(string fault, string expected)
    {
        _etcd.PutUpTo(5).Log.Save(2, 0, 5);
        _etcd.Applied = 5;
        new Dictionary<string, Action>
        {
            ["3.4"] = () => _etcd.AppliedTerm = 0,
            ["3.5 beside 3.4"] = () => _etcd.ClusterBucket["clusterVersion"] = "3.4.0",
            ["3.8"] = () => _etcd.ClusterBucket["clusterVersion"] = "3.8.0",
            ["downgrade"] = () => _etcd.ClusterBucket["downgrade"] = """{"target-version":"3.5.0","enabled":true}""",
            ["downgrade in the log"] = () => _etcd.Add(Request(1302, (1, 1))),
            ["v2 key in the log"] = () => _etcd.Applied = _etcd.Add(Message((1, 9), (2, "PUT"), (3, "/1/old"))).Last,
            ["v2 key in the snapshot"] = () => _etcd.Snapshot(_disk, 5, [1, 2, 3], [1, 2, 3], [], "'old':{}"),
            ["unknown request"] = () => _etcd.Add(Request(12)),
            ["plain password"] = () => _etcd.Add(Request(1100, (1, "alice"), (2, "wonder"))),
            ["other term"] = () => _etcd.AppliedTerm = 3,
            ["change beyond the log"] = () =>
            {
                _etcd.Applied = 6;
                _etcd.Listed[4] = Json(4);
            },
            ["missing snapshot"] = () => _etcd.Log.Snapshot(5, 2),
            ["invalid member"] = () => _etcd.Listed[2] = "[]",
            ["nothing applied"] = () => _etcd.Applied = 0,
        }[fault]
            ();
        Refusal()
            .Should()
            .StartWith("cannot take over etcd's data directory data, and its files are unchanged: ")
            .And.Contain(expected);
    }

    /// <summary>
    /// Passes damaged etcd log entries directly to the translator, so that no checksum rejects them first. Any
    /// exception other than a StorageException fails the test.
    /// </summary>
    [Fact]
    public void DamagedRequests_AreRefusedOrTranslated()
    {
        byte[][] valid =
        [
            Change(0, 4),
            Request(8, (1, 1)),
            Request(1301, (2, Message((1, "n")))),
            Message((2, "PUT"), (3, "/0/members/4/attributes"), (4, Json(4))),
        ];
        var prng = new Prng(1);
        var refused = 0;
        for (var i = 0; i < 5000; i++)
        {
            byte[] data = [.. valid[i % valid.Length]];
            prng.Fill(data.AsSpan(prng.Below(data.Length), 1));
            var entry = new EtcdEntry(new Term(2), new LogIndex(4), IsMembership: i % valid.Length == 0, data);
            var failure = Record.Exception(() => EtcdRequests.Translate(entry, Places));
            (failure is null or StorageException).Should().BeTrue($"{Convert.ToHexString(data)} gave {failure}");
            refused += failure is null ? 0 : 1;
        }

        refused.Should().BeInRange(1000, 4900);
    }

    [Fact]
    public void RunningEtcd_ThatTakesASnapshotDuringEachRead_IsSound()
    {
        using var running = _etcd.WriteTo(_disk).Lock(Database);
        WheneverTheLogIsOpened(() =>
        {
            _etcd.PutUpTo(_etcd.Last + 5).Log.Save(2, 0, _etcd.Last);
            _etcd.Snapshot(_disk, _etcd.Applied = _etcd.Last, [1, 2, 3], [1, 2, 3], []);
            _etcd.WriteTo(_disk);
        });
        EtcdDirectory.Verify(_disk, Places).Applied.Should().Be(new LogIndex(8));
    }

    [Fact]
    public void RunningEtcd_WhoseLogLooksDifferentEachTime_IsNotCalledDamaged()
    {
        using var running = _etcd.WriteTo(_disk).Lock(Database);
        WheneverTheLogIsOpened(() =>
        {
            _etcd.PutUpTo(_etcd.Last + 1).WriteTo(_disk);
            _disk.FlipBit(PathOf(Places.WalDirectory, 0), _etcd.Log.Offset - 10, 0);
        });
        Invoking(() => EtcdDirectory.Verify(_disk, Places))
            .Should()
            .ThrowExactly<StorageException>()
            .Which.Message.Should()
            .Contain("try again")
            .And.NotContain("remove this member");
    }

    [Fact]
    public void RunningEtcd_WithAnInvalidKey_IsRefusedAsItsStartWouldBe()
    {
        _etcd.PutUpTo(5).Applied = 5;
        using var running = _etcd.WriteTo(_disk).Lock(Database);
        _disk.FlipBit(Database, _disk.ReadAll(Database).AsSpan().IndexOf("k5"u8) - 1, 6);
        Invoking(() => EtcdDirectory.Verify(_disk, Places))
            .Should()
            .ThrowExactly<StorageException>()
            .WithMessage("*bucket key: revision*remove this member*");
    }

    private void WheneverTheLogIsOpened(Action write) =>
        _disk.Faults = (call, path) =>
        {
            if (call == DiskCall.Open && path.EndsWith(".wal", StringComparison.Ordinal))
                write();
            return DiskFault.None;
        };

    private EtcdDirectory Read() => EtcdDirectory.Read(_etcd.WriteTo(_disk), Places);

    private string Refusal() => Invoking(Read).Should().ThrowExactly<StorageException>().Which.Message;
}
