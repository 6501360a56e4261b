namespace KvStore.StateMachine.Tests;

public sealed class ApplyCountsTests
{
    [Fact]
    public void Plus_AddsEachCount() =>
        new ApplyCounts(new(1, 2, 3), 4, 5, 6, 7)
            .Plus(new ApplyCounts(new(10, 20, 30), 40, 50, 60, 70))
            .Should()
            .Be(new ApplyCounts(new(11, 22, 33), 44, 55, 66, 77));
}
