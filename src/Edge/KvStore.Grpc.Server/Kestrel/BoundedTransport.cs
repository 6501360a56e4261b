using System.IO.Pipelines;
using System.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;

namespace KvStore.Grpc.Server;

/// <summary>
/// Closes connections above a limit as soon as they are accepted, before anything is read or queued for them. The web
/// server's own limit applies later, when too many connections already hold descriptors. etcd lets further clients
/// wait; closing is better, because they can try the next member at once.
/// </summary>
public sealed class BoundedTransport(IConnectionListenerFactory transport, ConnectionLimit limit)
    : IConnectionListenerFactory
{
    public async ValueTask<IConnectionListener> BindAsync(
        EndPoint endpoint,
        CancellationToken cancellationToken = default
    ) => new Listener(await transport.BindAsync(endpoint, cancellationToken).ConfigureAwait(false), limit);

    private sealed class Listener(IConnectionListener inner, ConnectionLimit limit) : IConnectionListener
    {
        public EndPoint EndPoint => inner.EndPoint;

        public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
        {
            while (await inner.AcceptAsync(cancellationToken).ConfigureAwait(false) is { } connection)
            {
                if (limit.TryEnter())
                    return new Counted(connection, limit)
                    {
                        LocalEndPoint = Plain(connection.LocalEndPoint),
                        RemoteEndPoint = Plain(connection.RemoteEndPoint),
                    };
                connection.Abort(new ConnectionAbortedException("too many connections"));
                await connection.DisposeAsync().ConfigureAwait(false);
            }

            return null;
        }

        public ValueTask UnbindAsync(CancellationToken cancellationToken = default) =>
            inner.UnbindAsync(cancellationToken);

        public ValueTask DisposeAsync() => inner.DisposeAsync();

        /// <summary>
        /// Unmaps the IPv4-mapped address of a dual-stack socket, so that logs show the familiar form.
        /// </summary>
        private static EndPoint? Plain(EndPoint? address) =>
            address is IPEndPoint { Address.IsIPv4MappedToIPv6: true } mapped
                ? new IPEndPoint(mapped.Address.MapToIPv4(), mapped.Port)
                : address;
    }

    /// <summary>Wraps a connection to notice its end.</summary>
    private sealed class Counted(ConnectionContext inner, ConnectionLimit limit) : ConnectionContext
    {
        private int _hasLeft;

        public override IDuplexPipe Transport
        {
            get => inner.Transport;
            set => inner.Transport = value;
        }

        public override string ConnectionId
        {
            get => inner.ConnectionId;
            set => inner.ConnectionId = value;
        }

        public override IFeatureCollection Features => inner.Features;

        public override IDictionary<object, object?> Items
        {
            get => inner.Items;
            set => inner.Items = value;
        }

        public override CancellationToken ConnectionClosed
        {
            get => inner.ConnectionClosed;
            set => inner.ConnectionClosed = value;
        }

        public override EndPoint? LocalEndPoint
        {
            get => inner.LocalEndPoint;
            set => inner.LocalEndPoint = value;
        }

        public override EndPoint? RemoteEndPoint
        {
            get => inner.RemoteEndPoint;
            set => inner.RemoteEndPoint = value;
        }

        public override void Abort() => inner.Abort();

        /// <summary>
        /// Closes normally if the client has already closed its side. With open calls, Kestrel would pass an abort
        /// reason, which resets the connection.
        /// </summary>
        public override void Abort(ConnectionAbortedException abortReason) =>
            inner.Abort(inner.ConnectionClosed.IsCancellationRequested ? null! : abortReason);

        public override async ValueTask DisposeAsync()
        {
            await inner.DisposeAsync().ConfigureAwait(false);
            await base.DisposeAsync().ConfigureAwait(false);
            if (Interlocked.Exchange(ref _hasLeft, 1) == 0)
                limit.Leave();
        }
    }
}
