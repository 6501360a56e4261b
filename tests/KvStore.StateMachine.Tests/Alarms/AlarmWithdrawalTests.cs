namespace KvStore.StateMachine.Tests;

public sealed class AlarmWithdrawalTests
{
    private static readonly RefusedWrite _refused = new(Quota.Of(1000), CostBytes: 100);

    private readonly AlarmWithdrawal _withdrawal = new();

    [Theory]
    [InlineData(AlarmOrigin.OwnQuota, 1000, 800, 0, 60)]
    [InlineData(AlarmOrigin.OwnQuota, 1000, 801, 0, null)]
    [InlineData(AlarmOrigin.OwnQuota, 1000, 10, 1.01, null)]
    [InlineData(AlarmOrigin.OwnQuota, 1101, 1000, 0, 0)]
    [InlineData(AlarmOrigin.OwnQuota, 1100, 1000, 0, null)]
    [InlineData(AlarmOrigin.OwnQuota, -1, 1000, 0, 0)]
    [InlineData(AlarmOrigin.OwnQuota, 400, 300, 0, null)]
    [InlineData(AlarmOrigin.OwnMemory, 9000, 10, 0.8, 60)]
    [InlineData(AlarmOrigin.OwnMemory, 9000, 10, 0.81, null)]
    [InlineData(AlarmOrigin.Other, 9000, 10, 0, null)]
    public void Withdrawal_IsDue_OnlyForAnOwnAlarmWithRoom(
        AlarmOrigin origin,
        long quota,
        long used,
        double keyFill,
        int? dueAtSecond
    )
    {
        var facts = new SpaceFacts(origin, Quota.Of(quota), used, keyFill, _refused);

        FirstDue(_ => facts).Should().Be(dueAtSecond);
    }

    [Fact]
    public void Minute_BeginsAgain_WhenTheUseRises() =>
        FirstDue(static second => new(AlarmOrigin.OwnQuota, _refused.Quota, second == 59 ? 850 : 10, 0, _refused))
            .Should()
            .Be(120);

    private int? FirstDue(Func<int, SpaceFacts> factsAt) =>
        Enumerable
            .Range(0, 600)
            .Where(second => _withdrawal.IsDue(TimeSpan.FromSeconds(second), factsAt(second)))
            .Cast<int?>()
            .FirstOrDefault();
}
