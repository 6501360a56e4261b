using System.Text;
using KvStore.Testing;
using static KvStore.Ctl.Tests.Consultation;

namespace KvStore.Ctl.Tests;

/// <summary>Runs `kvctl doctor` on a single real member whose disk damages its store.</summary>
[Trait("Tier", "e2e")]
public sealed class DoctorDamageTests : IDisposable
{
    private const string Usual = $"{Open},{Slow}";

    private readonly TestFolder _folder = new();

    private string StoreDirectory => _folder.Combine("data/member/snap");

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task FlippedBit_ThatTheScrubFinds_IsCritical()
    {
        using var member = ServerProcess.OneMember(Checkout.Server, _folder.Combine("data"), "--scrub-interval=1s");
        await StartAsync(member);
        var value = RandomText();
        using (var client = ClientOf(member))
            await client.Kv.PutAsync("key", value);
        await member.TerminateAsync();
        FlipBitIn(value, "*.sst");

        await StartAsync(member);

        var found = await UntilAsync(["StoreDamaged"], member.Endpoint, Usual);
        found.Status.Should().Be("critical");
        found.AdviceOf("StoreDamaged").Should().MatchRegex("--dry-run.*kvctl export.*Then recover");
    }

    [Theory]
    [InlineData(1, "notice")]
    [InlineData(3, "critical")]
    public async Task Repairs_OfTheLastWeek_AreCriticalAtTheLimit(int repairs, string status)
    {
        using var member = ServerProcess.OneMember(Checkout.Server, _folder.Combine("data"));
        await StartAsync(member);
        await member.TerminateAsync();
        var now = $"{DateTimeOffset.UtcNow.ToUnixTimeSeconds()}";
        await File.WriteAllLinesAsync(Path.Combine(StoreDirectory, "repairs"), Enumerable.Repeat(now, repairs));

        await StartAsync(member);

        var found = await UntilAsync(["DiskDamagesStores"], member.Endpoint, Usual);
        found.Status.Should().Be(status);
    }

    [Fact]
    public async Task Damage_InTheLog_IsANotice()
    {
        using var member = ServerProcess.OneMember(Checkout.Server, _folder.Combine("data"));
        await StartAsync(member);
        var value = RandomText();
        using (var client = ClientOf(member))
        {
            await client.Kv.PutAsync("key", value);
            await client.Kv.PutAsync("later", "value");
            await client.Kv.PutAsync("last", "value");
        }

        await member.TerminateAsync();
        FlipBitIn(value, "*.wal");

        await StartAsync(member);

        var found = await UntilAsync(["LogDamaged"], member.Endpoint, Usual);
        found.Status.Should().Be("notice");
        found.TextOf("LogDamaged").Should().Contain(".wal, offset");
    }

    private static async Task StartAsync(ServerProcess member)
    {
        member.Start();
        await member.UntilReadyAsync();
    }

    /// <summary>The store cannot compress this text, so its file has the text as it is.</summary>
    private static string RandomText()
    {
        var bytes = new byte[75_000];
        new Random(1).NextBytes(bytes);
        return Convert.ToBase64String(bytes);
    }

    private void FlipBitIn(string value, string pattern)
    {
        var part = Encoding.ASCII.GetBytes(value, 1000, 16);
        var file = Directory
            .GetFiles(_folder.Combine("data"), pattern, SearchOption.AllDirectories)
            .Single(file => File.ReadAllBytes(file).AsSpan().IndexOf(part) >= 0);
        var content = File.ReadAllBytes(file);
        content[content.AsSpan().IndexOf(part)] ^= 4;
        File.WriteAllBytes(file, content);
    }
}
