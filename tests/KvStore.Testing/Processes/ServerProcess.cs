using System.Globalization;
using System.Net;

namespace KvStore.Testing;

/// <summary>
/// A KvStore or etcd member in its own process, which a test can start, signal, and restart on the same data.
/// </summary>
public sealed class ServerProcess : IDisposable
{
    private static readonly HttpClient _http = new() { Timeout = TimeSpan.FromSeconds(30) };

    private readonly string[] _arguments;
    private readonly IReadOnlyDictionary<string, string>? _environment;
    private ChildProcess? _process;

    public ServerProcess(
        string program,
        string name,
        int clientPort,
        int peerPort,
        IEnumerable<string> arguments,
        IReadOnlyDictionary<string, string>? environment = null
    )
    {
        Program = program;
        _arguments = [.. arguments];
        _environment = environment;
        Name = name;
        ClientPort = clientPort;
        PeerPort = peerPort;
    }

    public string Program { get; }

    public string Name { get; }

    public IReadOnlyList<string> Arguments => _arguments;

    public int ClientPort { get; }

    public int PeerPort { get; }

    /// <summary>The client endpoint, as host:port.</summary>
    public string Endpoint => string.Create(CultureInfo.InvariantCulture, $"127.0.0.1:{ClientPort}");

    public ChildProcess Process => _process ?? throw new InvalidOperationException($"{Name} was not started");

    public bool WasStarted => _process is not null;

    /// <summary>
    /// Describes a single-member cluster without TLS, with its data in the folder. Does not start it.
    /// </summary>
    public static ServerProcess OneMember(string program, string folder, params string[] further)
    {
        var member = OnLoopback(program, "single", folder, "http", FreePorts.TakePair());
        return member.With(["--initial-cluster", $"single=http://127.0.0.1:{member.PeerPort}", .. further]);
    }

    /// <summary>
    /// Members of one cluster, not started yet; <paramref name="further"/> adds the flags of each. Prefer
    /// <see cref="ProcessCluster"/>, which also starts and disposes the members.
    /// </summary>
    public static ServerProcess[] Cluster(
        string program,
        string folder,
        int members,
        string scheme,
        Func<string, IEnumerable<string>> further
    )
    {
        var all = Enumerable
            .Range(1, members)
            .Select(static number => $"m{number}")
            .Select(name => OnLoopback(program, name, Path.Combine(folder, name), scheme, FreePorts.TakePair()))
            .ToList();
        var initial = string.Join(',', all.Select(member => $"{member.Name}={scheme}://127.0.0.1:{member.PeerPort}"));
        return [.. all.Select(member => member.With(["--initial-cluster", initial, .. further(member.Name)]))];
    }

    /// <summary>A member with its name, data directory and URLs. The caller adds --initial-cluster.</summary>
    internal static ServerProcess OnLoopback(
        string program,
        string name,
        string data,
        string scheme,
        (int Client, int Peer) ports
    )
    {
        var client = $"{scheme}://127.0.0.1:{ports.Client}";
        var peer = $"{scheme}://127.0.0.1:{ports.Peer}";
        return new ServerProcess(program, name, ports.Client, ports.Peer, ["--name", name, "--data-dir", data])
            .With("--listen-client-urls", client, "--advertise-client-urls", client)
            .With("--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer);
    }

    /// <summary>Returns a copy of this member with the same ports and arguments, but another executable.</summary>
    public ServerProcess RunBy(string program) => new(program, Name, ClientPort, PeerPort, _arguments, _environment);

    /// <summary>The same member with further flags; the last of repeated flags wins.</summary>
    public ServerProcess With(params IEnumerable<string> further) =>
        new(Program, Name, ClientPort, PeerPort, [.. _arguments, .. further], _environment);

    /// <summary>
    /// Returns a copy of this member with arguments prepended, for a program that is a wrapper around the server.
    /// </summary>
    public ServerProcess Behind(params IEnumerable<string> words) =>
        new(Program, Name, ClientPort, PeerPort, [.. words, .. _arguments], _environment);

    /// <summary>Returns a copy of this member with these environment variables.</summary>
    public ServerProcess In(IReadOnlyDictionary<string, string> environment) =>
        new(Program, Name, ClientPort, PeerPort, _arguments, environment);

    public void Start()
    {
        _process?.Dispose();
        _process = ChildProcess.Start(Program, _arguments, _environment);
    }

    /// <summary>Waits until the member logs that it serves clients. Throws if the member exits first.</summary>
    public async Task UntilReadyAsync(TimeSpan? limit = null)
    {
        await Until.TrueAsync(
            () => IsReady() || Process.HasExited,
            limit ?? Timeouts.Longer,
            interval: TimeSpan.FromMilliseconds(20),
            details: () => $"{Name} was not ready in time; it printed:\n{Process.Output}\n{Process.Errors}"
        );
        if (!IsReady())
            throw new InvalidOperationException(
                $"{Name} ended with {Process.ExitCode}:\n{Process.Output}\n{Process.Errors}"
            );

        bool IsReady() => Process.Errors.Contains("ready to serve client requests", StringComparison.Ordinal);
    }

    /// <summary>True when /health of a clear-text member answers 200.</summary>
    public async Task<bool> IsHealthyAsync()
    {
        try
        {
            using var response = await _http.GetAsync(new Uri($"http://{Endpoint}/health")).ConfigureAwait(false);
            return response.StatusCode == HttpStatusCode.OK;
        }
        catch (Exception exception) when (exception is HttpRequestException or TaskCanceledException)
        {
            return false;
        }
    }

    /// <summary>The process's anonymous resident memory, which the kernel cannot reclaim.</summary>
    public long OwnMemoryBytes()
    {
        var line = File.ReadLines(string.Create(CultureInfo.InvariantCulture, $"/proc/{Process.Id}/status"))
            .First(static line => line.StartsWith("RssAnon:", StringComparison.Ordinal));
        return 1024 * long.Parse(line["RssAnon:".Length..^2], CultureInfo.InvariantCulture);
    }

    public async Task KillAsync()
    {
        Process.Signal(ChildProcess.SignalKill);
        await Process.WaitForExitAsync(Timeouts.Longer).ConfigureAwait(false);
    }

    public async Task TerminateAsync()
    {
        Process.Signal(ChildProcess.SignalTerminate);
        await Process.WaitForExitAsync(Timeouts.Longer).ConfigureAwait(false);
    }

    public void Dispose() => _process?.Dispose();
}
