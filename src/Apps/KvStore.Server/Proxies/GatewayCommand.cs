using System.Net;
using System.Net.Sockets;
using KvStore.Platform.Linux;
using KvStore.Proxy;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using static KvStore.Server.GatewayFlags;

namespace KvStore.Server;

internal sealed class GatewayCommand : IProxyCommand
{
    private readonly ProxyCommandLine _line;
    private readonly ProxyAddresses _addresses;

    public GatewayCommand(ProxyCommandLine line)
    {
        _line = line;
        _addresses = new ProxyAddresses(line, Addresses, usesTls: false);
        line.WarnUnless(VerifiesEndpoints, "without --discovery-srv, or with --insecure-discovery", TrustedCaFile);
    }

    public ServerOptions Hosting { get; } = ProxyProcess.ReadAsMember([]);

    public bool HasOwnTrust => _line.FileOf(TrustedCaFile) is not null;

    private bool VerifiesEndpoints => _addresses.UsesDns && !_line.Get(Addresses.InsecureDiscovery);

    public async Task RunAsync(ILogger logger, Action onReady, CancellationToken stop)
    {
        var caFile = VerifiesEndpoints ? _line.FileOf(TrustedCaFile) : null;
        var targets = await _addresses.FindTargetsAsync(DnsServiceLookup.OfThisMachine, caFile, logger, stop);
        if (targets.Find(static target => target.Endpoint.SocketPath is not null) is { } unix)
            throw new StartException($"the endpoint {unix.Endpoint.Text} is a unix socket; give a host and a port");
        var gateway = new TcpGateway(
            new TcpGatewayOptions
            {
                Targets = targets,
                RetryDelay = _line.Get(RetryDelay),
                ConnectionsMax = DescriptorBudget.Of(Hosting.Memory, logger).Clients.Max / 2,
                Logger = logger,
            }
        );
        using var listener = Listen(_addresses.Listen, new AnyAddress(_line.Get(Addresses.ListenIpv4Only), logger));
        logger.Info(
            "ready to proxy client requests",
            ("address", listener.LocalEndPoint!.ToString()),
            ("endpoints", string.Join(',', targets.Select(static target => target.Endpoint.Text)))
        );
        onReady();
        await gateway.RunAsync(listener, stop);
    }

    private static Socket Listen(IPEndPoint address, AnyAddress anyAddress)
    {
        try
        {
            var socket = anyAddress.Bind(address, SocketTransportOptions.CreateDefaultBoundListenSocket);
            socket.Listen();
            return socket;
        }
        catch (SocketException failure)
        {
            throw new StartException($"--listen-addr: cannot listen on {address}: {failure.Message}", failure);
        }
    }
}
