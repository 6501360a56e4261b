using KvStore.Grpc;
using KvStore.Grpc.Client;

namespace KvStore.Server;

/// <summary>
/// Reads --distributed-tracing-address. etcd gives that text to gRPC, so it may have one of gRPC's schemes:
/// https://github.com/grpc/grpc/blob/master/doc/naming.md.
/// </summary>
internal static class CollectorAddress
{
    /// <summary>Null if the text is not an address without TLS.</summary>
    public static EndpointName? Read(string text)
    {
        try
        {
            var collector = SocketPathOf(text) is { } path
                ? new EndpointName(text, "localhost", Port: 0, IsTls: false, path)
                : EndpointName.Parse(HostAndPortOf(text));
            // ToDial throws if the path of a socket is empty or too long.
            return collector.ToDial() is not null && !collector.IsTls ? collector : null;
        }
        catch (Exception invalid) when (invalid is ArgumentException or UriFormatException)
        {
            return null;
        }
    }

    private static string? SocketPathOf(string text) =>
        text.Split(':', 2) switch
        {
            ["unix", ['/', '/', .. var path]] => path,
            ["unix", var path] => path,
            // A name in Linux's abstract namespace begins with a zero byte.
            ["unix-abstract", var name] => "\0" + name,
            _ => null,
        };

    private static string HostAndPortOf(string text)
    {
        var host = text.Split(':', 2) switch
        {
            ["dns" or "passthrough", ['/', '/', '/', .. var rest]] => rest,
            ["dns" or "passthrough", var rest] when !IsPort(rest) => rest,
            ["http", ['/', '/', .. var rest]] => rest,
            _ => text,
        };
        host = host.TrimEnd('/');
        // Without a port, EndpointName would take etcd's client port.
        return host.Length == 0 || GoUrl.TrySplit(host, out _, out _) ? host : host + ":80";
    }

    /// <summary>Tells a host with the name of a scheme, as in dns:4317, from that scheme.</summary>
    private static bool IsPort(string text) => text.Length > 0 && text.All(char.IsAsciiDigit);
}
