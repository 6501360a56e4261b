namespace KvStore.PeerTransport;

/// <summary>
/// Asks a peer to open the connection for a <see cref="PeerStream"/> from its side (a call-back). The request runs
/// while the stream also dials the peer, and stays pending when a dial fails, because the peer may be slow to connect.
/// One caller at a time.
/// </summary>
#pragma warning disable CA1001 // Each request disposes its cancellation source when it is taken or cancelled.
internal sealed class CallBackRequest(PeerLink link, string purpose)
#pragma warning restore CA1001
{
    private CancellationTokenSource? _cancellation;

    /// <summary>
    /// The pending request; null while there is none. The task returns the connection that the peer opened, or null if
    /// the call-back failed.
    /// </summary>
    public Task<CalledBackConnection?>? Answer { get; private set; }

    /// <summary>False if a request is pending, or the peer cannot be asked.</summary>
    public bool TryAsk()
    {
        if (Answer is not null || !link.CanCallBack)
            return false;
        _cancellation = new CancellationTokenSource();
        Answer = link.RequestCallBackAsync(purpose, _cancellation.Token);
        return true;
    }

    /// <summary>The connection, if the peer has made it. The caller disposes it.</summary>
    public async Task<CalledBackConnection?> TakeAsync() => Answer is { IsCompleted: true } ? await EndAsync() : null;

    public async Task CancelRequestAsync()
    {
        if (_cancellation is null)
            return;
        await _cancellation.CancelAsync();
        (await EndAsync())?.Dispose();
    }

    private async Task<CalledBackConnection?> EndAsync()
    {
        using var cancellation = _cancellation;
        var answer = Answer!;
        Answer = null;
        _cancellation = null;
        return await answer;
    }
}
