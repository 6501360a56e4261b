namespace KvStore.Server.Tests;

/// <summary><see cref="HangRounds"/> with the leader alone.</summary>
[Collection(nameof(WholeMachine))]
[Trait("Tier", "e2e")]
public sealed class HangingMemberTests(ITestOutputHelper output)
{
    /// <summary>Longer than a lease, and than a client may wait.</summary>
    private static readonly TimeSpan ShortHang = TimeSpan.FromSeconds(3.5);

    [Fact]
    public Task Leader_Hangs_ClientsOfTheOthersGoOn() => new HangRounds(output).RunAsync(members: 3, ShortHang, isEveryMember: false);
}
