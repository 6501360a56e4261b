using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Settings;

namespace KvStore.StateMachine.Tests;

public sealed class SettingTests : IDisposable
{
    private readonly Machine _machine = new();

    public void Dispose() => _machine.Dispose();

    [Fact]
    public void Settings_ChangeOneByOne_DuringNoSpace_AndOutlastARestart()
    {
        _machine.Alarm(AlarmRequest.Types.AlarmAction.Activate, 7, AlarmType.Nospace);
        Change(new() { Values = new() { QuotaBytes = 5 } });
        Change(new() { Values = new() { AutoCompaction = new() } });
        _machine.Restart();
        _machine.Applier.Settings.Should().Be(new SettingTable(5, default(CompactionRetention)));

        Change(
            new()
            {
                RemovesQuota = true,
                Values = new() { AutoCompaction = new() { Revisions = 9 } },
            }
        );
        _machine.Restart();
        _machine.Applier.Settings.Should().Be(new SettingTable(null, new CompactionRetention(TimeSpan.Zero, 9)));
    }

    /// <summary>0.2.2174 refuses a store that has the record.</summary>
    [Fact]
    public void LastRemoval_LeavesNoRecord()
    {
        Change(new() { Values = new() { QuotaBytes = 5 } });
        _machine.Store.TryGet("acsettings"u8, new ByteWriter()).Should().BeTrue();

        Change(new() { RemovesQuota = true });

        _machine.Store.TryGet("acsettings"u8, new ByteWriter()).Should().BeFalse();
    }

    [Theory]
    [InlineData("{}", "names no setting")]
    [InlineData("{'values':{'quotaBytes':0}}", "above 0")]
    [InlineData("{'values':{'quotaBytes':-1}}", "above 0")]
    [InlineData("{'values':{'quotaBytes':1},'removesQuota':true}", "both set and remove")]
    [InlineData("{'values':{'autoCompaction':{'milliseconds':999}}}", "from one second")]
    [InlineData("{'values':{'autoCompaction':{'milliseconds':'9223372036854775807'}}}", "from one second")]
    [InlineData("{'values':{'autoCompaction':{'revisions':-1}}}", "negative")]
    [InlineData("{'values':{'quotaBytes':1,'autoCompaction':{'milliseconds':1000,'revisions':1}}}", "either")]
    public void InvalidRequest_IsRefused_AndChangesNothing(string json, string expected)
    {
        var request = SettingChangeRequest.Parser.ParseJson(json.Replace('\'', '"'));

        _machine.Apply(CommandKind.SettingChange, request).Error!.Text.Should().Contain(expected);

        _machine.Applier.Settings.IsEmpty.Should().BeTrue();
    }

    private void Change(SettingChangeRequest request) =>
        _machine.Apply(CommandKind.SettingChange, request).Error.Should().BeNull();
}
