using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;

namespace KvStore.Platform.Linux;

/// <summary>
/// Looks up services and all names of an address, which .NET does not support. It asks the name servers in order, over
/// UDP, and over TCP if the answer is too long. <paramref name="search"/> completes partial names.
/// </summary>
public sealed class DnsServiceLookup(IReadOnlyList<IPEndPoint> servers, SearchList? search = null)
{
    private const string ResolverFile = "/etc/resolv.conf";
    private const int NameServerPort = 53;

    /// <summary>A UDP answer without extensions has at most 512 bytes, but some servers send more.</summary>
    private const int DatagramBytesMax = 4096;

    /// <summary>As in the C library's resolver: five seconds per server, and each is asked twice.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(5);
    private const int Rounds = 2;

    public static DnsServiceLookup OfThisMachine() =>
        Of(File.Exists(ResolverFile) ? File.ReadAllLines(ResolverFile) : [], Dns.GetHostName(), NameServerPort);

    /// <summary>Uses the lines of a resolv.conf. As in the C library, the default is a local server.</summary>
    public static DnsServiceLookup Of(string[] lines, string hostName, int port)
    {
        var servers = new List<IPEndPoint>();
        foreach (var line in lines)
        {
            var words = line.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries);
            if (words is ["nameserver", var address, ..] && IPAddress.TryParse(address, out var parsed))
                servers.Add(new IPEndPoint(parsed, port));
        }

        return new DnsServiceLookup(
            servers.Count > 0 ? servers : [new IPEndPoint(IPAddress.Loopback, port)],
            SearchList.Read(lines, hostName)
        );
    }

    /// <summary>
    /// Completes the name with the DNS search list, and returns the records of the first completion that has any;
    /// otherwise none.
    /// </summary>
    /// <exception cref="IOException">No server answered, or each one refused.</exception>
    /// <exception cref="InvalidDataException">The name or an answer is invalid.</exception>
    public async Task<IReadOnlyList<ServiceRecord>> FindAsync(string name, CancellationToken stop)
    {
        IOException? refusal = null;
        foreach (var complete in search?.Complete(name) ?? [name])
        {
            try
            {
                if (await FindExactlyAsync(complete, stop).ConfigureAwait(false) is { Count: > 0 } records)
                    return records;
            }
            // After a refusal, try the next domain, which the server may know. If no server answers at all, the next
            // domain would not help.
            catch (IOException refused) when (refused.InnerException is IOException)
            {
                refusal ??= refused;
            }
        }

        return refusal is null ? [] : throw refusal;
    }

    private async Task<IReadOnlyList<ServiceRecord>> FindExactlyAsync(string name, CancellationToken stop)
    {
        Exception? last = null;
        for (var round = 0; round < Rounds; round++)
        {
            foreach (var server in servers)
            {
                using var limit = CancellationTokenSource.CreateLinkedTokenSource(stop);
                limit.CancelAfter(_timeout);
                try
                {
                    return await AskAsync(server, name, limit.Token).ConfigureAwait(false);
                }
                catch (Exception silent)
                    when (silent is SocketException or IOException
                        || (silent is OperationCanceledException && !stop.IsCancellationRequested)
                    )
                {
                    last = silent;
                }
            }
        }

        var reason = last is SocketException or IOException ? ": " + last.Message : "";
        throw new IOException($"no name server answers for {name}{reason}", last);
    }

    private static async Task<IReadOnlyList<ServiceRecord>> AskAsync(
        IPEndPoint server,
        string name,
        CancellationToken cancellationToken
    )
    {
        // The query ID must be hard to guess, because anyone who knows it can forge an answer.
        var id = (ushort)RandomNumberGenerator.GetInt32(ushort.MaxValue + 1);
        var question = DnsMessage.Ask(id, name);
        using var socket = new Socket(server.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
        await socket.ConnectAsync(server, cancellationToken).ConfigureAwait(false);
        await socket.SendAsync(question, cancellationToken).ConfigureAwait(false);
        var buffer = new byte[DatagramBytesMax];
        while (true)
        {
            var length = await socket.ReceiveAsync(buffer, cancellationToken).ConfigureAwait(false);
            if (DnsMessage.Read(buffer.AsSpan(0, length), id, out var isTruncated) is { } records)
                return records;
            if (isTruncated)
                return await AskOverTcpAsync(server, question, id, cancellationToken).ConfigureAwait(false);
        }
    }

    private static async Task<IReadOnlyList<ServiceRecord>> AskOverTcpAsync(
        IPEndPoint server,
        byte[] question,
        ushort id,
        CancellationToken cancellationToken
    )
    {
        using var socket = new Socket(server.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(server, cancellationToken).ConfigureAwait(false);
        await using var stream = new NetworkStream(socket);
        var framed = new byte[question.Length + 2];
        BinaryPrimitives.WriteUInt16BigEndian(framed, (ushort)question.Length);
        question.CopyTo(framed, 2);
        await stream.WriteAsync(framed, cancellationToken).ConfigureAwait(false);
        var prefix = new byte[2];
        await stream.ReadExactlyAsync(prefix, cancellationToken).ConfigureAwait(false);
        var answer = new byte[BinaryPrimitives.ReadUInt16BigEndian(prefix)];
        await stream.ReadExactlyAsync(answer, cancellationToken).ConfigureAwait(false);
        return DnsMessage.Read(answer, id, out _)
            ?? throw new InvalidDataException("the name server's answer does not match the question");
    }
}

/// <summary>
/// A DNS answer for a service (RFC 2782). Cluster members ignore priority and weight. For a reverse lookup, the port is
/// 0.
/// </summary>
public readonly record struct ServiceRecord(string Target, int Port, int Priority = 0, int Weight = 0);
