using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.RegularExpressions;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// A <see cref="ProcessCluster"/> with TLS and the members m1 to m3, against which a script of command lines runs. The
/// script may start a fourth member. Member IDs are derived from peer URLs, so the ports are chosen to make the outputs
/// of two clusters comparable: m1 to m3 are sorted by ID, and all IDs have the same length in every output format. m1
/// is the leader from term 2 on.
/// </summary>
internal sealed partial class ScriptCluster : IDisposable
{
    private const int Founders = 3;
    private const string Token = "etcd-cluster";

    /// <summary>
    /// Only m1 has a short election timeout, so that m1 wins the first election and stays leader on a busy machine.
    /// </summary>
    private const string HurriedElectionMillis = "1500",
        PatientElectionMillis = "10000";

    private readonly string _certificates;
    private readonly int[] _clientPorts = FreePorts.Take(Founders + 1);
    private readonly int[] _peerPorts;

    /// <summary>
    /// Holds the ports of m4 until m4 starts, so that no other socket takes them.
    /// </summary>
    private readonly List<Socket> _reserved = [];
    private ProcessCluster? _cluster;

    /// <param name="certificates">A folder with the certificates ca, client, and m1 to m4.</param>
    public ScriptCluster(string certificates)
    {
        _certificates = certificates;
        MemberId[] ids;
        ClusterId cluster;
        do
        {
            _peerPorts = FreePorts.Take(Founders + 1);
            Array.Sort(
                _peerPorts,
                0,
                Founders,
                Comparer<int>.Create((left, right) => IdOf(left).CompareTo(IdOf(right)))
            );
            ids = [.. _peerPorts[..Founders].Select(IdOf)];
            cluster = MemberIdentity.OfCluster(ids);
        } while (
            ids.Select(id => id.Value).Append(cluster.Value).Any(id => id <= long.MaxValue)
            || _clientPorts.Concat(_peerPorts).Any(port => port < 10_000)
        );

        foreach (var port in new[] { _clientPorts[Founders], _peerPorts[Founders] })
        {
            var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            _reserved.Add(socket);
            socket.Bind(new IPEndPoint(IPAddress.Loopback, port));
        }

        Names["cluster"] = Hex(cluster.Value);
        for (var i = 0; i < Founders; i++)
            Names[Name(i)] = Hex(ids[i].Value);
        Names["all"] = string.Join(',', _clientPorts[..Founders].Select(Url));
        for (var i = 0; i <= Founders; i++)
        {
            (Names[$"e{i + 1}"], Names[$"p{i + 1}"]) = (Url(_clientPorts[i]), Url(_peerPorts[i]));
            Names[$"h{i + 1}"] = Names[$"e{i + 1}"]["https://".Length..];
        }
    }

    /// <summary>
    /// The values of the placeholders in script lines: {m1} to {m3} are member IDs, {e1} to {e4} client URLs, {h1} to
    /// {h4} client URLs without a scheme, and {p1} to {p4} peer URLs. {cluster} is the cluster ID, and {all} lists the
    /// first three client URLs.
    /// </summary>
    public Dictionary<string, string> Names { get; } = new(StringComparer.Ordinal);

    /// <summary>The TLS flags for a script line that has none of its own.</summary>
    public IReadOnlyList<string> TlsFlags => TestCertificates.CtlFlags(_certificates, "client");

    public static bool IsOfTls(string word) =>
        word.Split('=')[0]
            is "--cacert"
                or "--cert"
                or "--key"
                or "--insecure-skip-tls-verify"
                or "--insecure-transport";

    /// <summary>Encodes a number as a protobuf varint, in a string with one char for each byte.</summary>
    public static string Encoded(ulong number)
    {
        var text = new StringBuilder();
        for (; number >= 0x80; number >>= 7)
            text.Append((char)((byte)number | 0x80));
        return text.Append((char)number).ToString();
    }

    public async Task StartAsync(string program)
    {
        var options = new ProcessClusterOptions
        {
            Members = Founders,
            Program = program,
            HasTls = true,
            Certificates = _certificates,
            Ports = [.. _clientPorts.Zip(_peerPorts)],
            Flags = FlagsOf,
        };
        _cluster = await ProcessCluster.StartAsync(options);
    }

    /// <summary>Runs the line "start m4": starts the newly added member, and waits until it serves.</summary>
    public async Task ActAsync(string[] words)
    {
        words.Should().Equal("start", "m4");
        var joiner = await _cluster!.MakeJoinerAsync();
        Release();
        joiner.Start();
        await joiner.UntilReadyAsync();
    }

    /// <summary>
    /// Masks the parts of a command's output that vary between runs: which of several members answered, the encoded
    /// length of a new member's ID, and which connection error a rejected certificate caused.
    /// </summary>
    public static string WithoutChance(string text, string[] words)
    {
        var endpoints = words.SkipWhile(word => word != "--endpoints").Skip(1).FirstOrDefault("");
        if (!words.Contains("endpoint") && endpoints.Contains(',', StringComparison.Ordinal))
            text = Answering().Replace(text, "$1<any>");
        // Mask the raft indexes, which vary: a starting member may propose an entry twice, and KvStore writes an extra
        // entry that gives the cluster's history a random ID.
        if (words.Contains("status"))
            text = RaftIndexes().Replace(text, "<number>");
        if (words.Any(IsOfTls))
            text = LostConnection().Replace(text, "context deadline exceeded");
        return DigitsOfNew().Replace(LengthOfNew().Replace(text, "?"), " ");
    }

    /// <summary>
    /// Splits a command's output into one part for each member, and sorts the parts. The original order cannot be
    /// compared, because a new member's ID differs between clusters and health results arrive in any order.
    /// </summary>
    public static string Ordered(string text) =>
        string.Join(
            '\n',
            Parts().Split(text).Select(part => part.Trim(',', '[', ']', '{', '}', '\n')).Order(StringComparer.Ordinal)
        );

    public void Dispose()
    {
        Release();
        _cluster?.Dispose();
    }

    private void Release()
    {
        foreach (var socket in _reserved)
            socket.Dispose();
        _reserved.Clear();
    }

    private static string[] FlagsOf(string name) =>
        [
            $"--initial-cluster-token={Token}",
            "--heartbeat-interval=100",
            $"--election-timeout={(name == "m1" ? HurriedElectionMillis : PatientElectionMillis)}",
            "--initial-election-tick-advance=false",
            // The strict check refuses to add or remove a member until the members have been connected for 5 seconds.
            "--strict-reconfig-check=false",
            "--experimental-watch-progress-notify-interval=3s",
        ];

    private static MemberId IdOf(int peerPort) => MemberIdentity.OfFounder([Url(peerPort)], Token);

    private static string Name(int index) => string.Create(CultureInfo.InvariantCulture, $"m{index + 1}");

    private static string Url(int port) => string.Create(CultureInfo.InvariantCulture, $"https://127.0.0.1:{port}");

    private static string Hex(ulong id) => id.ToString("x", CultureInfo.InvariantCulture);

    /// <summary>
    /// Matches the positions at which to split a command's output by member: the start of a member in the formats json,
    /// protobuf and fields, the end of an empty line, and each line end in an output without quoted field names.
    /// </summary>
    [GeneratedRegex(
        "(?s)(?=\\{\"(?:ID|Endpoint|endpoint)\":)|(?=[\u0012\u001a].\\x08<)|(?=\"ID\" : <)|(?<=\n\n)|(?<=^[^\"]*\n)"
    )]
    private static partial Regex Parts();

    [GeneratedRegex(@"(?<=false[^\da-z]+2[^\da-z]+(?:\d+[^\da-z]+)?)\d+")]
    private static partial Regex RaftIndexes();

    /// <summary>
    /// Matches the spaces that pad a new member's ID to a fixed width, after that ID has been masked.
    /// </summary>
    [GeneratedRegex(" +(?=<new>)")]
    private static partial Regex DigitsOfNew();

    [GeneratedRegex("(?s).(?=\\x08(<cluster>\\x10)?<new>)")]
    private static partial Regex LengthOfNew();

    [GeneratedRegex("rpc error: code = Unavailable desc = error reading from server: .*")]
    private static partial Regex LostConnection();

    [GeneratedRegex("(\"member_id\":|\"MemberID\" : |\u0010)<m[1-3]>")]
    private static partial Regex Answering();
}
