using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// A member of etcd (index 0) and the KvStore member of the same name, which are started, killed and called together.
/// </summary>
internal sealed class TwinMember(ulong number, ServerProcess[] processes) : IDisposable
{
    /// <summary>
    /// The number that stands in for this member's ID, which differs between the etcd and KvStore clusters.
    /// </summary>
    public ulong Number { get; } = number;

    public string Name => Processes[0].Name;

    public ServerProcess[] Processes { get; } = processes;

    public ServerPair Asked { get; } = new(processes[0].Endpoint, processes[1].Endpoint);

    /// <summary>False while the member is killed.</summary>
    public bool IsUp { get; private set; }

    public async Task StartAsync()
    {
        foreach (var process in Processes)
            process.Start();
        await Task.WhenAll(Processes.Select(process => process.UntilReadyAsync()));
        OnStarted();
    }

    public void OnStarted() => IsUp = true;

    public async Task KillAsync()
    {
        IsUp = false;
        await Task.WhenAll(Processes.Select(process => process.KillAsync()));
    }

    /// <summary>Waits until both processes of a removed member have exited, and returns their exit codes.</summary>
    public async Task<int[]> UntilEndedAsync(TimeSpan limit)
    {
        await Task.WhenAll(Processes.Select(process => process.Process.WaitForExitAsync(limit)));
        IsUp = false;
        return [.. Processes.Select(process => process.Process.ExitCode)];
    }

    public void Dispose() => Asked.Dispose();
}
