using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Testing;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using StateHash = KvStore.Protocol.Commands.StateHash;
using StatusCode = KvStore.Grpc.StatusCode;

namespace KvStore.Api.Tests;

/// <summary>The CORRUPT alarm names only the member whose data differs (C15 in failures.md).</summary>
public sealed class CorruptionCheckTests : IAsyncLifetime
{
    private static readonly MemberId _other = new(0xB);
    private static readonly MemberId _third = new(0xC);
    private readonly RecordingLogger _log = new();
    private readonly List<MemberId> _suspended = [];
    private ApiHost _host = null!;
    private CorruptionCheck _check = null!;
    private HashKVResponse _own = null!;

    private IEnumerable<MemberId> Told =>
        _log.With("raised the CORRUPT alarm")
            .Select(static line => new MemberId(Convert.ToUInt64((string?)line["member"], 16)));

    public async ValueTask InitializeAsync()
    {
        _host = await ApiHost.StartAsync(new ApiOptions { Time = TimeProvider.System, Logger = _log });
        var self = _host.Member.Status.Members.Single();
        _host.Member.Status = _host.Member.Status with
        {
            Members = [self, self with { Id = _other }, self with { Id = _third }],
        };
        await _host.CallAsync<PutResponse>("KV/Put", KvServiceTests.Put("k", "v"));
        _own = await _host.CallAsync<HashKVResponse>("Maintenance/HashKV", new HashKVRequest());
        _check = _host.Services.Corruption;
    }

    public async ValueTask DisposeAsync() => await _host.DisposeAsync();

    [Fact]
    public async Task Check_AllEqual_RaisesNothing()
    {
        Answer(other: _own.Hash, third: _own.Hash);
        await _check.CheckAsync(atCompaction: false, default);
        Told.Should().BeEmpty();
        (await _check.CheckSelfAsync(default)).Should().BeNull();
    }

    [Fact]
    public async Task Check_ThatFindsNothing_SaysWhomItCompared()
    {
        Answer(other: _own.Hash, third: null);
        await _check.CheckAsync(atCompaction: false, default);
        _log.Lines.Should()
            .ContainSingle()
            .Which.Text.Should()
            .Match(
                $"Information: finished peer corruption check revision={_own.HashRevision} number-of-peers-checked=1 number-of-peers-skipped=1 took=*"
            );
    }

    [Fact]
    public async Task Check_OneDiffers_RaisesItsAlarmOnce()
    {
        Answer(other: _own.Hash, third: _own.Hash + 1);
        await _check.CheckAsync(atCompaction: false, default);
        await _check.CheckAsync(atCompaction: false, default);
        Told.Should().Equal(_third);
        var alarms = await _host.CallAsync<AlarmResponse>("Maintenance/Alarm", new AlarmRequest());
        alarms.Alarms.Should().Equal(new AlarmMember { MemberID = _third.Value, Alarm = AlarmType.Corrupt });
        // Writes are now refused, and a healthy member still serves reads.
        (await _host.RefusalAsync("KV/Put", KvServiceTests.Put("k", "w")))
            .Should()
            .Be("DataLoss: etcdserver: corrupt cluster");
        (await _host.CallAsync<RangeResponse>("KV/Range", new RangeRequest { Key = ByteString.CopyFromUtf8("k") }))
            .Kvs.Should()
            .ContainSingle();
    }

    /// <summary>The majority's hash counts as correct, even if the leader disagrees.</summary>
    [Fact]
    public async Task Check_TheLeaderDiffers_RaisesTheLeadersAlarm()
    {
        Answer(other: 5, third: 5);
        await _check.CheckAsync(atCompaction: false, default);
        Told.Should().Equal(_host.Member.Status.Self);
    }

    /// <summary>
    /// Until the third member answers, the check cannot tell which of the other two members is corrupt.
    /// </summary>
    [Fact]
    public async Task Check_TwoDifferAndTheThirdIsAway_NamesNoMemberUntilAMajorityAgrees()
    {
        Answer(other: 5, third: null);
        await _check.CheckAsync(atCompaction: false, default);
        Told.Should().Equal(MemberId.None);
        Answer(other: 5, third: 5);
        await _check.CheckAsync(atCompaction: false, default);
        Told.Should().Equal(MemberId.None, _host.Member.Status.Self);
    }

    [Fact]
    public async Task Check_AllDiffer_NamesNoMember()
    {
        Answer(other: 5, third: 6);
        await _check.CheckAsync(atCompaction: false, default);
        Told.Should().Equal(MemberId.None);
    }

    [Fact]
    public async Task Start_TheDecidingMemberWasAMomentBehind_AsksItAgain()
    {
        var asked = 0;
        Answer(member =>
            member == _other ? 5
            : ++asked == 1 ? null
            : _own.Hash
        );
        (await _check.CheckSelfAsync(default)).Should().BeNull();
        asked.Should().Be(2);
    }

    /// <summary>
    /// Two learners have copied the leader's wrong data. That data is then on three of five members, but on only one of
    /// three voters.
    /// </summary>
    [Fact]
    public async Task Check_LearnersAgreeWithTheLeader_TheVotersDecide()
    {
        var status = _host.Member.Status;
        MemberId[] learners = [new(0xD), new(0xE)];
        _host.Member.Status = status with
        {
            Members =
            [
                .. status.Members,
                .. learners.Select(id => new StateMachine.Member { Id = id, IsLearner = true }),
            ],
        };
        Answer(member => learners.Contains(member) ? _own.Hash : 5);
        await _check.CheckAsync(atCompaction: false, default);
        Told.Should().Equal(status.Self);
        _suspended.Should().BeEquivalentTo(learners);
    }

    [Fact]
    public async Task Start_AnotherDiffersFromTheMajority_IsSound()
    {
        Answer(other: _own.Hash, third: _own.Hash + 1);
        (await _check.CheckSelfAsync(default)).Should().BeNull();
    }

    [Fact]
    public async Task Check_OthersAreAwayOrCompactedElsewhere_RaisesNothing()
    {
        Answer(other: null, third: _own.Hash + 1, compacted: 9);
        await _check.CheckAsync(atCompaction: false, default);
        Told.Should().BeEmpty();
        (await _check.CheckSelfAsync(default)).Should().BeNull();
    }

    /// <summary>A member that has not applied the compaction yet is compared at the next check.</summary>
    [Fact]
    public async Task CheckOfCompaction_NobodyHasCompactedSoFar_IsToBeDoneAgain()
    {
        await _host.CallAsync<CompactionResponse>(
            "KV/Compact",
            new CompactionRequest { Revision = _own.HashRevision, Physical = true }
        );
        _own = await _host.CallAsync<HashKVResponse>(
            "Maintenance/HashKV",
            new HashKVRequest { Revision = _own.HashRevision }
        );
        Answer(other: null, third: _own.Hash + 1, compacted: _own.CompactRevision - 1);
        await _check.CheckAsync(atCompaction: true, default);
        _check.HasNewCompaction().Should().BeTrue();
        Answer(other: null, third: _own.Hash, compacted: _own.CompactRevision);
        await _check.CheckAsync(atCompaction: true, default);
        _check.HasNewCompaction().Should().BeFalse();
        Told.Should().BeEmpty();
    }

    /// <summary>The CORRUPT alarm forbids compactions, so no later compaction would trigger another check.</summary>
    [Fact]
    public async Task CheckOfCompaction_NoMajorityAgrees_IsRepeatedUntilOneDoes()
    {
        await _host.CallAsync<CompactionResponse>(
            "KV/Compact",
            new CompactionRequest { Revision = _own.HashRevision, Physical = true }
        );
        _own = await _host.CallAsync<HashKVResponse>(
            "Maintenance/HashKV",
            new HashKVRequest { Revision = _own.HashRevision }
        );
        Answer(other: null, third: _own.Hash + 1, compacted: _own.CompactRevision);
        await _check.CheckAsync(atCompaction: true, default);
        _check.HasNewCompaction().Should().BeTrue();
        Answer(other: _own.Hash, third: _own.Hash + 1, compacted: _own.CompactRevision);
        await _check.CheckAsync(atCompaction: true, default);
        Told.Should().Equal(MemberId.None, _third);
        _check.HasNewCompaction().Should().BeFalse();
    }

    [Fact]
    public async Task CheckOfCompaction_IsRepeatedUntilALearnerHasHeardThatItDiffers()
    {
        var status = _host.Member.Status;
        _host.Member.Status = status with
        {
            Members = [.. status.Members.Select(static member => member with { IsLearner = member.Id == _third })],
        };
        await _host.CallAsync<CompactionResponse>(
            "KV/Compact",
            new CompactionRequest { Revision = _own.HashRevision, Physical = true }
        );
        _own = await _host.CallAsync<HashKVResponse>(
            "Maintenance/HashKV",
            new HashKVRequest { Revision = _own.HashRevision }
        );
        var told = 0;
        _host.Peers.Answer = (to, method, _) =>
            method switch
            {
                "hashkv" => new HashKVResponse(_own) { Hash = to == _third ? _own.Hash + 1 : _own.Hash }.ToByteArray(),
                NonVoterGuard.DiffersMethod when ++told > 1 => [],
                _ => throw new GrpcException(StatusCode.Unavailable, "away"),
            };

        await _check.CheckAsync(atCompaction: true, default);
        _check.HasNewCompaction().Should().BeTrue();
        await _check.CheckAsync(atCompaction: true, default);

        (_check.HasNewCompaction(), told).Should().Be((false, 2));
        _host.Member.Applied.Alarms.Should().BeEmpty();
    }

    [Fact]
    public async Task Start_AnotherDiffers_IsNotSound()
    {
        Answer(other: null, third: _own.Hash + 1);
        (await _check.CheckSelfAsync(default))
            .Should()
            .Be(new Difference(_host.Member.Status.Self, _third, "keys", Record: null));
    }

    [Fact]
    public async Task Start_AnotherAnswersBeforeItHasConnected_TheRecordIsNamed()
    {
        var page = new Protocol.Commands.StateRecords();
        _host.Peers.Connected = null;
        _host.Peers.Answer = (_, method, _) =>
            method == "hashkv" ? new HashKVResponse(_own) { Hash = _own.Hash + 1 }.ToByteArray() : page.ToByteArray();
        (await _check.CheckSelfAsync(default))!.Record.Should().Be($"k at revision {_own.HashRevision}");
    }

    /// <summary>
    /// An alarm of an unknown type crashes a member of etcd 3.5. KvStore refuses the request, and raises no alarm (M21
    /// in failures.md).
    /// </summary>
    [Fact]
    public async Task Alarm_OfNoKnownKind_IsRefused()
    {
        foreach (var action in Enum.GetValues<AlarmRequest.Types.AlarmAction>())
        {
            var request = new AlarmRequest
            {
                Action = action,
                MemberID = 1,
                Alarm = (AlarmType)9,
            };
            (await _host.RefusalAsync("Maintenance/Alarm", request))
                .Should()
                .Be("InvalidArgument: etcdserver: invalid alarm");
        }

        (await _host.CallAsync<AlarmResponse>("Maintenance/Alarm", new AlarmRequest())).Alarms.Should().BeEmpty();
    }

    [Fact]
    public async Task PeerCall_IsAnsweredWithTheHash()
    {
        var answer = await _host.Services.PeerCalls.AnswerAsync(
            "hashkv",
            new HashKVRequest { Revision = _own.Header.Revision }.ToByteArray()
        );
        HashKVResponse.Parser.ParseFrom(answer.Span).Hash.Should().Be(_own.Hash);
        var refused = (
            await Awaiting(async () =>
                    await _host.Services.PeerCalls.AnswerAsync(
                        "hashkv",
                        new HashKVRequest { Revision = 99 }.ToByteArray()
                    )
                )
                .Should()
                .ThrowExactlyAsync<GrpcException>()
        ).Which;
        refused.Status.Message.Should().Be("etcdserver: mvcc: required revision is a future revision");
    }

    private void Answer(uint? other, uint? third, long? compacted = null) =>
        Answer(member => member == _other ? other : third, compacted);

    /// <summary>Lets the peers answer as this member does, but with these hashes of their keys.</summary>
    /// <param name="hashOf">Null for a member that is away.</param>
    /// <param name="compacted">The third member's compacted revision, if it has another.</param>
    private void Answer(Func<MemberId, uint?> hashOf, long? compacted = null) =>
        _host.Peers.AnswerRequest = async (to, method, request) =>
        {
            var hash = hashOf(to) ?? throw new GrpcException(StatusCode.Unavailable, "away");
            if (method == NonVoterGuard.DiffersMethod)
            {
                _suspended.Add(to);
                return default;
            }

            var own = await _host.Services.PeerCalls.AnswerAsync(method, request);
            var compaction = (to == _third ? compacted : null) ?? _own.CompactRevision;
            return method switch
            {
                "hashkv" => new HashKVResponse(_own) { Hash = hash, CompactRevision = compaction }.ToByteArray(),
                "state-hash" when compaction != _own.CompactRevision => Array.Empty<byte>(),
                "state-hash" => new StateHash(StateHash.Parser.ParseFrom(own.Span)) { Keys = hash }.ToByteArray(),
                _ => own,
            };
        };
}
