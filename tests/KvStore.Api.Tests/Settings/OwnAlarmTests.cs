using Google.Protobuf;
using KvStore.Grpc.Testing;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Settings;
using KvStore.StateMachine;
using KvStore.Testing;
using static KvStore.Protocol.Etcd.AlarmRequest.Types;

namespace KvStore.Api.Tests;

/// <summary>Each test begins with a full quota, for which the member has raised NOSPACE.</summary>
public sealed class OwnAlarmTests : IAsyncLifetime
{
    private static readonly PutRequest _put = new() { Key = ByteString.CopyFromUtf8("k") };
    private static readonly Alarm _noSpace = new(AlarmKind.NoSpace, new MemberId(0xA));

    private readonly FakeTimeProvider _time = new();
    private readonly RecordingLogger _log = new();
    private ApiHost _host = null!;

    public async ValueTask InitializeAsync()
    {
        _host = await ApiHost.StartAsync(
            new ApiOptions
            {
                Time = _time,
                Logger = _log,
                QuotaBytes = 10_000,
            }
        );
        _host.Member.RetainedBytes = 10_000;
        (await _host.RefusalAsync("KV/Put", _put)).Should().Contain("database space exceeded");
    }

    public ValueTask DisposeAsync() => _host.DisposeAsync();

    [Fact]
    public async Task Alarm_AfterAMinuteWithRoom_IsWithdrawn_ButCorruptStays()
    {
        await _host.CallAsync<AlarmResponse>("Maintenance/Alarm", Activation(AlarmType.Corrupt));

        MakeRoomForAMinute();

        await _log.FirstAsync("withdrew", Timeouts.Usual);
        _host.Member.Applied.Alarms.Should().Equal(_noSpace with { Kind = AlarmKind.Corrupt });
    }

    [Fact]
    public async Task Alarm_AfterARaiseOfTheQuota_IsWithdrawnAtTheNextTick()
    {
        var raise = new SettingChangeRequest { Values = new() { QuotaBytes = 11_000 } };
        await _host.CallAsync<SettingsResponse>(GrpcPaths.SettingChange, raise);

        _host.Services.OnTick();

        await _log.FirstAsync("withdrew", Timeouts.Usual);
        await _host.CallAsync<PutResponse>("KV/Put", _put);
    }

    [Fact]
    public async Task Alarm_ThatAClientRaisesToo_IsTheClients_WhateverItsRequestClaims()
    {
        var request = Activation(AlarmType.Nospace);
        request.IsOfMemory = false;

        await _host.CallAsync<AlarmResponse>("Maintenance/Alarm", request);

        _host.Member.Applied.Alarms.Should().Equal(_noSpace);
        _host.Member.Applied.AlarmTable.OriginOf(_noSpace).Should().Be(AlarmOrigin.Other);
    }

    [Fact]
    public async Task Alarm_ThatAClientRaisesJustBeforeTheWithdrawal_ComesBack()
    {
        var member = _host.Member;
        var earlier = member.Proposals;
        member.AtNextProposal = () =>
        {
            member.AtNextProposal = null;
            member.Apply(CommandKind.Alarm, Activation(AlarmType.Nospace));
        };

        MakeRoomForAMinute();

        await Until.TrueAsync(() => member.Proposals == earlier + 3 && member.Applied.Alarms.Contains(_noSpace));
        member.Applied.AlarmTable.OriginOf(_noSpace).Should().Be(AlarmOrigin.Other);
    }

    [Fact]
    public async Task Alarm_OfAClient_WhoseReturnFailsAtFirst_StillComesBack()
    {
        var member = _host.Member;
        member.AtNextProposal = () =>
        {
            member.AtNextProposal = null;
            member.Apply(CommandKind.Alarm, Activation(AlarmType.Nospace));
            member.IsFull = true;
        };
        MakeRoomForAMinute();
        await Until.TrueAsync(() => member.RefusedProposals > 0);

        member.IsFull = false;

        await Until.TrueAsync(() =>
        {
            _host.Services.OnTick();
            return member.Applied.Alarms.Contains(_noSpace);
        });
        member.Applied.AlarmTable.OriginOf(_noSpace).Should().Be(AlarmOrigin.Other);
    }

    private static AlarmRequest Activation(AlarmType type) =>
        new()
        {
            Action = AlarmAction.Activate,
            MemberID = 0xA,
            Alarm = type,
        };

    private void MakeRoomForAMinute()
    {
        _host.Member.RetainedBytes = 100;
        _host.Services.OnTick();
        _time.Advance(AlarmWithdrawal.CalmTime);
        _host.Services.OnTick();
    }
}
