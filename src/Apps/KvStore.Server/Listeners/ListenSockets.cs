using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;

namespace KvStore.Server;

/// <summary>
/// The sockets of all listeners. They are bound before the member writes any file, so that a start that fails because
/// of a port leaves no data behind. They start to listen when Kestrel takes them, or at <see cref="Listen"/>. Until
/// then, connections are refused, and clients try the next endpoint at once.
/// </summary>
/// <param name="sharesPorts">--socket-reuse-port.</param>
/// <param name="anyAddress">Decides which families 0.0.0.0 accepts.</param>
internal sealed class ListenSockets(bool sharesPorts, AnyAddress anyAddress) : IDisposable
{
    /// <summary>
    /// The bound sockets by the text of their address, because unix socket addresses compare equal only as text.
    /// Several sockets have the same address only with --socket-reuse-port; their order does not matter.
    /// </summary>
    private readonly Dictionary<string, Queue<Socket>> _bound = new(StringComparer.Ordinal);

    private readonly List<IPEndPoint> _addresses = [];

    /// <summary>The flag and the address of each bound socket that does not listen yet.</summary>
    private readonly List<(string Flag, EndPoint Address)> _closed = [];

    /// <summary>What each URL with port 0 was bound to. Equal URLs get different ports.</summary>
    private readonly Dictionary<ServerUrl, ServerUrl> _chosen = new(ReferenceEqualityComparer.Instance);

    /// <exception cref="StartException">
    /// An address is in use, belongs to another machine, or is not permitted.
    /// </exception>
    public void Bind(string flag, IReadOnlyList<ServerUrl> endpoints)
    {
        foreach (var endpoint in Listeners.ByAddress(endpoints).Select(static shared => shared[0]))
        {
            if (endpoint.IsUnix)
                Bind(flag, endpoint.Url, SocketFile(flag, endpoint));
            else if (endpoint.Port == 0)
                BindAnyPort(flag, endpoint);
            else if (endpoint.Host == "localhost")
                BindLoopback(flag, endpoint);
            else
                Bind(flag, endpoint.Url, new IPEndPoint(endpoint.BindAddress(flag), endpoint.Port));
        }
    }

    /// <summary>The URL itself, or for port 0 the address and the port that the system has chosen.</summary>
    public ServerUrl BoundTo(ServerUrl endpoint) => _chosen.GetValueOrDefault(endpoint, endpoint);

    /// <summary>
    /// Lets the system accept connections on the sockets of these flags. Nothing reads or answers them, and they are
    /// closed when Kestrel takes the sockets.
    /// </summary>
    public void Listen(params string[] flags)
    {
        foreach (var (flag, address) in _closed.FindAll(closed => flags.Contains(closed.Flag)))
        {
            try
            {
                var socket = Take(address);
                _bound[address.ToString()!].Enqueue(socket);
                socket.Listen();
            }
            catch (SocketException exception)
            {
                throw new StartException($"--{flag}: {exception.Message}", exception);
            }
        }
    }

    /// <summary>
    /// Hands a bound socket to Kestrel, which closes it. Binds the address now if that failed earlier.
    /// </summary>
    public Socket Take(EndPoint address)
    {
        var socket =
            _bound.TryGetValue(address.ToString()!, out var bound) && bound.TryDequeue(out var first) ? first : null;
        var closed = _closed.FindIndex(other => other.Address.ToString() == address.ToString());
        if (closed >= 0)
            _closed.RemoveAt(closed);
        else if (socket is not null)
            return WithoutWaitingConnections(socket);
        // Let a 0.0.0.0 listener also accept IPv6, unless another listener has an IPv6 address with this port. That can
        // be decided only now, when all listeners are known.
        if (
            address is not IPEndPoint ip
            || !anyAddress.Widens(ip)
            || _addresses.Exists(other => SharePort(ip, other) && other.AddressFamily == AddressFamily.InterNetworkV6)
        )
            return socket ?? Make(address);
        socket?.Dispose();
        return anyAddress.Bind(ip, Make);
    }

    /// <summary>Their clients may have given up long ago, and a write of theirs would overwrite newer values.</summary>
    private static Socket WithoutWaitingConnections(Socket listening)
    {
        while (listening.Poll(TimeSpan.Zero, SelectMode.SelectRead))
            listening.Accept().Dispose();
        return listening;
    }

    /// <summary>Closes the sockets that Kestrel did not take.</summary>
    public void Dispose()
    {
        foreach (var socket in _bound.Values.SelectMany(sockets => sockets))
            socket.Dispose();
        _bound.Clear();
    }

    private static UnixDomainSocketEndPoint SocketFile(string flag, ServerUrl endpoint)
    {
        try
        {
            // A relative path stays relative, because the full path may be too long for a socket's address.
            return new UnixDomainSocketEndPoint(endpoint.SocketPath);
        }
        catch (ArgumentOutOfRangeException exception)
        {
            throw new StartException(
                $"--{flag}: Failed to bind to address {endpoint.Url}: the path is too long; use a shorter one",
                exception
            );
        }
    }

    /// <summary>As in etcd, localhost then means 127.0.0.1, because the port may be in use for IPv6.</summary>
    private void BindAnyPort(string flag, ServerUrl endpoint)
    {
        var at = (IPEndPoint)Bind(flag, endpoint.Url, new IPEndPoint(endpoint.BindAddress(flag), port: 0));
        var url = $"{endpoint.Scheme}://{at}";
        _chosen[endpoint] = new ServerUrl(endpoint.Scheme, at.Address.ToString(), at.Port, url);
    }

    /// <summary>Binds both loopback addresses. One of them may be missing on the machine.</summary>
    private void BindLoopback(string flag, ServerUrl endpoint)
    {
        StartException? missing = null;
        foreach (var address in new[] { IPAddress.Loopback, IPAddress.IPv6Loopback })
        {
            var at = new IPEndPoint(address, endpoint.Port);
            try
            {
                Bind(flag, string.Create(CultureInfo.InvariantCulture, $"{endpoint.Scheme}://{at}"), at);
            }
            catch (StartException exception)
                when (missing is null
                    && exception.InnerException
                        is SocketException { SocketErrorCode: not SocketError.AddressAlreadyInUse }
                )
            {
                missing = exception;
            }
        }
    }

    /// <summary>Returns the address, with the chosen port in place of port 0.</summary>
    private EndPoint Bind(string flag, string url, EndPoint address)
    {
        // The system lets two sockets bind the same port until they listen, so conflicts between our own sockets are
        // checked here.
        if (address is IPEndPoint ip)
        {
            if (!sharesPorts && _addresses.Exists(other => Collide(ip, other)))
                throw InUse(flag, url, null);
            _addresses.Add(ip);
        }

        if (address is UnixDomainSocketEndPoint file)
            SocketFiles.RemoveIfAbandoned(file);

        try
        {
            var socket = Make(address);
            if (address is IPEndPoint { Port: 0 } any)
                address = new IPEndPoint(any.Address, ((IPEndPoint)socket.LocalEndPoint!).Port);
            if (!_bound.TryGetValue(address.ToString()!, out var bound))
            {
                bound = new Queue<Socket>();
                _bound.Add(address.ToString()!, bound);
            }

            bound.Enqueue(socket);
            _closed.Add((flag, address));
            return address;
        }
        catch (SocketException exception) when (exception.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            throw InUse(flag, url, exception);
        }
        catch (SocketException exception)
        {
            throw new StartException($"--{flag}: Failed to bind to address {url}: {exception.Message}", exception);
        }
    }

    private Socket Make(EndPoint address) =>
        address switch
        {
            IPEndPoint ip when sharesPorts => SharedPorts.Bind(AnyAddress.Usable(ip)),
            IPEndPoint ip => SocketTransportOptions.CreateDefaultBoundListenSocket(AnyAddress.Usable(ip)),
            _ => SocketTransportOptions.CreateDefaultBoundListenSocket(address),
        };

    private static StartException InUse(string flag, string url, SocketException? exception) =>
        new($"--{flag}: Failed to bind to address {url}: address already in use", exception);

    private static bool Collide(IPEndPoint one, IPEndPoint other) =>
        SharePort(one, other) && (Covers(one.Address, other.Address) || Covers(other.Address, one.Address));

    private static bool SharePort(IPEndPoint one, IPEndPoint other) => one.Port == other.Port && one.Port != 0;

    private static bool Covers(IPAddress wide, IPAddress narrow) =>
        wide.Equals(narrow)
        || wide.Equals(IPAddress.IPv6Any)
        || (wide.Equals(IPAddress.Any) && narrow.AddressFamily == AddressFamily.InterNetwork);
}
