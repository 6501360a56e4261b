using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>A running member with one key, and a snapshot and an archive that have the key.</summary>
public sealed class SavedMember : IAsyncLifetime
{
    private readonly SetupMachine _machine = new();
    private ServerProcess? _server;

    public string Endpoint => _server!.Endpoint;

    public string Snapshot => _machine.PathOf("saved.db");

    public string Archive => "file://" + _machine.PathOf("archive");

    public async ValueTask InitializeAsync()
    {
        Directory.CreateDirectory(_machine.PathOf("archive"));
        _server = ServerProcess.OneMember(Checkout.Server, _machine.PathOf("data"), "--archive-url", Archive);
        _server.Start();
        await _server.UntilReadyAsync();
        await _machine.RunAsync([.. CtlWords.At(Endpoint), "put", "k", "v"]);
        await _machine.RunAsync(Words("snapshot save {out}", Snapshot));
        await Until.TrueAsync(
            async () => (await _machine.AttemptAsync("archive", "get", Archive, "k")).Output == "k\nv\n",
            TimeSpan.FromMinutes(2),
            interval: TimeSpan.FromMilliseconds(50)
        );
    }

    /// <summary>The words of a command at this member, with {snapshot}, {archive} and {out} filled in.</summary>
    public string[] Words(string command, string output)
    {
        var filled = command.Replace("{snapshot}", Snapshot).Replace("{archive}", Archive).Replace("{out}", output);
        return [.. CtlWords.At(Endpoint), .. filled.Split(' ')];
    }

    public ValueTask DisposeAsync()
    {
        _server?.Dispose();
        _machine.Dispose();
        return ValueTask.CompletedTask;
    }
}
