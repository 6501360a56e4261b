using System.Globalization;

namespace KvStore.Server.Tests;

/// <summary>
/// Makes every member hang in turn with <see cref="HangRounds"/>, for KVSTORE_HANG_SECONDS each time.
/// </summary>
[Collection(nameof(WholeMachine))]
[Trait("Tier", "soak")]
public sealed class LongHangTests(ITestOutputHelper output)
{
    public static bool IsAskedFor => Seconds is not null;

    private static string? Seconds => Environment.GetEnvironmentVariable("KVSTORE_HANG_SECONDS");

    [Theory(Skip = "set KVSTORE_HANG_SECONDS", SkipUnless = nameof(IsAskedFor))]
    [InlineData(3)]
    [InlineData(5)]
    public Task EveryMember_HangsInTurn_ClientsOfTheOthersGoOn(int members) =>
        new HangRounds(output).RunAsync(
            members,
            TimeSpan.FromSeconds(double.Parse(Seconds!, CultureInfo.InvariantCulture)),
            isEveryMember: true
        );
}
