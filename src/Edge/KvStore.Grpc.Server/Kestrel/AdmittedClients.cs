using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;

namespace KvStore.Grpc.Server;

/// <summary>
/// The open connections of a listener that have shown a certificate. It closes those whose certificate is revoked
/// later, or whose CA is removed. A certificate that only expires keeps its connection, as in etcd. Thread-safe.
/// </summary>
internal sealed class AdmittedClients(TlsMaterialSource source, TlsServerOptions tls, TimeProvider time)
{
    /// <summary>
    /// How often the files are looked at. A refused client has one more interval to finish its short calls, because
    /// the last step of a change of the CA meets honest clients that have only not reconnected yet.
    /// </summary>
    private static readonly TimeSpan _reviewInterval = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly Dictionary<ConnectionContext, ShownCertificate> _open = [];
    private bool _isReviewing;

    public void Add(ConnectionContext connection, ShownCertificate shown)
    {
        lock (_lock)
        {
            _open[connection] = shown;
            if (_isReviewing)
                return;
            _isReviewing = true;
        }

        _ = ReviewWhileAnyIsOpenAsync();
    }

    /// <summary>False if the connection was not there.</summary>
    public bool Remove(ConnectionContext connection)
    {
        lock (_lock)
            return _open.Remove(connection);
    }

    private async Task ReviewWhileAnyIsOpenAsync()
    {
        List<ConnectionContext> closing = [];
        do
        {
            await Task.Delay(_reviewInterval, time).ConfigureAwait(false);
            foreach (var connection in closing.Where(Remove))
                connection.Abort(new ConnectionAbortedException("tls: the certificate is no longer trusted"));
            var material = await source.CurrentAsync(CancellationToken.None).ConfigureAwait(false);
            // A list that cannot be read says nothing against a certificate.
            closing = material.RevocationFailure is null ? Review(material) : [];
        } while (GoesOn());
    }

    /// <summary>Asks the connections that are refused now to close, and returns them.</summary>
    private List<ConnectionContext> Review(TlsMaterial material)
    {
        List<KeyValuePair<ConnectionContext, ShownCertificate>> due;
        lock (_lock)
            due = [.. _open.Where(open => !open.Value.WasCheckedWith(material))];
        List<ConnectionContext> refused = [];
        foreach (var (connection, shown) in due)
        {
            if (shown.CheckAgain(material, time.GetUtcNow()) is not { } reason)
                continue;
            tls.OnRejected?.Invoke(connection.RemoteEndPoint, reason, shown.CommonName);
            connection.Features.Get<IConnectionLifetimeNotificationFeature>()?.RequestClose();
            refused.Add(connection);
        }

        return refused;
    }

    private bool GoesOn()
    {
        lock (_lock)
        {
            _isReviewing = _open.Count > 0;
            return _isReviewing;
        }
    }
}
