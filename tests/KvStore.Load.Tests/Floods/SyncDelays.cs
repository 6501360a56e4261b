using KvStore.Testing;

namespace KvStore.Load.Tests;

/// <summary>
/// Starts members with syncs whose time can be changed. Unlike <see cref="SlowSyncs"/>, which stops a running member at
/// every system call, this takes next to nothing of a member's processor quota.
/// </summary>
internal sealed class SyncDelays : IDisposable
{
    private readonly TestFolder _folder = new();

    private string Wrapper => _folder.Combine("delay-syncs");

    private string DelayFile => _folder.Combine("delay");

    public static async Task<SyncDelays> CreateAsync()
    {
        var delays = new SyncDelays();
        var source = Path.Combine(Checkout.Root, "tests/KvStore.Load.Tests/Floods/delay-syncs.c");
        var compiled = await ChildProcess.RunAsync(
            "gcc",
            ["-Wall", "-Wextra", "-Werror", "-pthread", "-o", delays.Wrapper, source]
        );
        compiled.ExitCode.Should().Be(0, compiled.Errors);
        return delays;
    }

    public ServerProcess Wrap(ServerProcess member) => member.RunBy(Wrapper).Behind(DelayFile, member.Program);

    public void Change(int millis) => File.WriteAllBytes(DelayFile, new byte[millis]);

    public void Dispose() => _folder.Dispose();
}
