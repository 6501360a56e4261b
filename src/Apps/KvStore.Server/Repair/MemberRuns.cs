using System.Diagnostics;
using System.Runtime.ExceptionServices;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Platform.Linux;

namespace KvStore.Server;

/// <summary>
/// Starts the member, and starts it again within the process after its store has failed or was replaced.
/// <see cref="RepairRules.Decide"/> says what follows a failure.
/// </summary>
/// <param name="options">The server's settings.</param>
/// <param name="logger">The server's log.</param>
/// <param name="ending">Gets the exit code when the process is to end.</param>
/// <param name="stop">Ends a start or a fetch.</param>
internal sealed class MemberRuns(
    ServerOptions options,
    ILogger logger,
    TaskCompletionSource<int> ending,
    CancellationToken stop
) : IAsyncDisposable
{
    private readonly FailedStarts _failures = new();
    private KvServer? _server;
    private bool _hasMajorityStore;

    /// <summary>
    /// Returns when the process is to end. The member may still run then, until this object is disposed.
    /// </summary>
    /// <exception cref="StorageException">The member cannot run with its data.</exception>
    public async Task RunAsync()
    {
        while (!ending.Task.IsCompleted)
        {
            if (await TryStartAsync() is { } failure)
                await AfterFailureAsync(failure, served: TimeSpan.Zero);
            else
                await ServeAsync(_server!);
        }
    }

    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _server, null) is { } server)
            await server.DisposeAsync();
    }

    /// <summary>Returns the failure if the store has ended the start.</summary>
    private async Task<StorageException?> TryStartAsync()
    {
        var parts = new ServerParts(options, logger);
        _failures.OnStarting(parts.Damage);
        try
        {
            _server = await KvServer.StartAsync(parts, ending, _hasMajorityStore, stop);
            return null;
        }
        catch (StorageException failure) when (failure.IsStoreDamage)
        {
            return failure;
        }
    }

    private async Task ServeAsync(KvServer server)
    {
        var started = Stopwatch.GetTimestamp();
        await Task.WhenAny(ending.Task, server.Parts.Interrupted);
        if (ending.Task.IsCompleted)
            return;
        var served = Stopwatch.GetElapsedTime(started);
        await DisposeAsync();
        switch (await server.Parts.Interrupted)
        {
            case RestartCause.Fetched fetched:
                Install(server.Parts, fetched.Fetch);
                break;
            case RestartCause.StoreFailed failed:
                await AfterFailureAsync(failed.Failure, served);
                break;
        }
    }

    private async Task AfterFailureAsync(StorageException failure, TimeSpan served)
    {
        var files = new OsFileSystem();
        var decision = _failures.Add(failure, served, files, NodeSetup.DirectoriesInUse(files, options));
        if (decision == AfterFailure.Exit)
            ExceptionDispatchInfo.Throw(failure);
        if (decision == AfterFailure.StartAgain)
        {
            logger.Warn(
                "failed to read the store; starting again, because the error may pass",
                ("error", failure.Message)
            );
            return;
        }

        var parts = new ServerParts(options, logger);
        if (await new StorelessMember(parts, failure, decision).RunAsync(stop) is { } fetch)
            Install(parts, fetch);
    }

    private void Install(ServerParts parts, StoreFetch fetch)
    {
        NodeSetup.ReplaceStore(parts, fetch);
        _failures.OnFetched();
        _hasMajorityStore |= fetch.Cause == RepairCause.Takeover;
    }
}
