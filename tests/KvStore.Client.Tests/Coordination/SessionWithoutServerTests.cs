using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>Tests how a session ends when no server answers its renewals.</summary>
[Trait("Tier", "e2e")]
public sealed class SessionWithoutServerTests
{
    [Fact]
    public async Task Session_WhoseServerIsGone_EndsWithItsTime()
    {
        using var folder = new TestFolder();
        using var server = Members.Make(Members.Ours, folder.Combine("data"));
        server.Start();
        await server.UntilReadyAsync();
        using var client = new KvClient(server.Endpoint);
        await using var session = await Session.OpenAsync(client, TimeSpan.FromSeconds(1));
        await server.KillAsync();
        (await session.Ended.WaitAsync(Timeouts.Usual)).Should().Be(SessionEnd.NotRenewed);
    }

    /// <summary>A stopped process keeps its connections and says nothing: the session must notice by itself.</summary>
    [Fact]
    public async Task Session_WhoseServerIsSilent_EndsWithItsTime()
    {
        using var folder = new TestFolder();
        using var server = Members.Make(Members.Ours, folder.Combine("data"));
        server.Start();
        await server.UntilReadyAsync();
        using var client = new KvClient(server.Endpoint);
        await using var session = await Session.OpenAsync(client, TimeSpan.FromSeconds(1));
        server.Process.Signal(ChildProcess.SignalStop);
        (await session.Ended.WaitAsync(Timeouts.Usual)).Should().Be(SessionEnd.NotRenewed);
        server.Process.Signal(ChildProcess.SignalContinue);
    }
}
