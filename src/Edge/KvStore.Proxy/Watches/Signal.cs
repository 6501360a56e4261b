using System.Threading.Channels;

namespace KvStore.Proxy;

/// <summary>Wakes one waiting task, on another thread. If none waits, the next wait ends at once.</summary>
internal sealed class Signal
{
    private readonly Channel<bool> _isSet = Channel.CreateBounded<bool>(1);

    public void Set() => _isSet.Writer.TryWrite(true);

    public Task WaitAsync(CancellationToken cancellationToken) => _isSet.Reader.ReadAsync(cancellationToken).AsTask();
}
