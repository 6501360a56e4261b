using System.Net;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// A <see cref="ProcessCluster"/> with TLS and peer connections that a test can cut. Its members have
/// --initial-cluster-state=auto and an HTTP port for health probes. Tests refer to members by index, and start each
/// member explicitly.
/// </summary>
internal sealed class AutoCluster : IDisposable
{
    /// <summary>
    /// The election timeout for a busy machine. With a shorter one, leaders change before they can finish replacing a
    /// member.
    /// </summary>
    public const int ElectionMillisWhenBusy = 600;

    private static readonly HttpClient _http = new() { Timeout = TimeSpan.FromSeconds(60) };
    private static readonly CallOptions _brief = new() { Timeout = TimeSpan.FromSeconds(10) };

    private readonly ProcessCluster _cluster;

    /// <summary>
    /// A template with the flags of each member. A template never runs: each start of a member runs a copy of it.
    /// </summary>
    private readonly ServerProcess[] _settings;
    private readonly int[] _probePorts;
    private int _wipes;

    private AutoCluster(ProcessCluster cluster, int founders, int electionMillis)
    {
        ElectionMillis = electionMillis;
        _cluster = cluster;
        _probePorts = FreePorts.Take(cluster.Members.Count);
        var initial = cluster.InitialCluster(cluster.Members.Take(founders));
        _settings =
        [
            .. cluster.Members.Select(
                (member, i) =>
                    member.With(
                        $"--initial-cluster={initial}",
                        "--initial-cluster-state=auto",
                        $"--listen-metrics-urls=http://127.0.0.1:{_probePorts[i]}",
                        "--replace-after=100ms",
                        $"--heartbeat-interval={electionMillis / 10}",
                        $"--election-timeout={electionMillis}"
                    )
            ),
        ];
    }

    public ServerProcess this[int index] => _cluster.Members[index];

    public int ElectionMillis { get; }

    /// <summary>The logs of all processes so far.</summary>
    public string Logs => _cluster.Logs;

    private IEnumerable<ServerProcess> Running => _cluster.Members.Where(static member => member.WasStarted);

    /// <summary>--initial-cluster lists the first <paramref name="founders"/> members.</summary>
    public static async Task<AutoCluster> MakeAsync(
        int members,
        int founders,
        int electionMillis = ElectionMillisWhenBusy
    )
    {
        var options = new ProcessClusterOptions
        {
            Members = members,
            HasTls = true,
            SharesCertificate = true,
            HasLinks = true,
        };
        return new AutoCluster(await ProcessCluster.MakeAsync(options), founders, electionMillis);
    }

    public string PeerUrl(int index) => _cluster.PeerUrl(this[index]);

    public string DataOf(int index) => _cluster.Folder(this[index].Name);

    public bool HasLog(int index) =>
        Path.Combine(DataOf(index), "member", "wal") is var log
        && Directory.Exists(log)
        && Directory.EnumerateFiles(log, "*.wal").Any();

    public TlsClientOptions Certificate(string name) => _cluster.ClientTls(name: name);

    public GrpcChannel Connect(params IEnumerable<int> indexes) => _cluster.Connect(indexes.Select(i => this[i]));

    public void Start(int index, params string[] further) =>
        _cluster.Substitute(_settings[index].With(further)).Start();

    /// <summary>
    /// Kills a member and marks it as not started, so that <see cref="UntilAsync"/> does not report its exit as a
    /// failure.
    /// </summary>
    public async Task KillAsync(int index)
    {
        await this[index].KillAsync();
        _cluster.Substitute(_settings[index]);
    }

    /// <summary>Kills the member and moves its data directory away. Returns the directory's new path.</summary>
    public async Task<string> WipeAsync(int index)
    {
        await KillAsync(index);
        var away = $"{DataOf(index)}-away-{++_wipes}";
        if (Directory.Exists(DataOf(index)))
            Directory.Move(DataOf(index), away);
        return away;
    }

    public void CutOff(int index) => _cluster.CutOff(this[index]);

    public void Heal(bool losesBytes) => _cluster.Heal(losesBytes);

    /// <summary>
    /// Sends an HTTP GET to a member's port for health probes. The status is null if the member does not listen.
    /// </summary>
    public async Task<(HttpStatusCode? Status, string Text)> ProbeAsync(int index, string path)
    {
        try
        {
            using var answer = await _http.GetAsync(new Uri($"http://127.0.0.1:{_probePorts[index]}{path}"));
            return (answer.StatusCode, await answer.Content.ReadAsStringAsync());
        }
        catch (HttpRequestException)
        {
            return (null, "");
        }
    }

    /// <summary>True if the member serves, and lists this many voters that have all started.</summary>
    public async Task<bool> HasVotersAsync(int index, int voters)
    {
        if ((await ProbeAsync(index, "/readyz")).Status != HttpStatusCode.OK)
            return false;
        using var channel = Connect(index);
        try
        {
            var request = new MemberListRequest { Linearizable = true };
            var list = await channel.UnaryAsync(GrpcPaths.MemberList, request, MemberListResponse.Parser, _brief);
            return list.Members.Count(static member => !member.IsLearner && member.ClientURLs.Count > 0) == voters;
        }
        catch (GrpcException)
        {
            return false;
        }
    }

    /// <summary>Waits until the condition holds, and fails at once if a member exits.</summary>
    public Task UntilAsync(string what, Func<Task<bool>> condition, TimeSpan? interval = null) =>
        Until.TrueAsync(
            () =>
                Running.FirstOrDefault(static member => member.Process.HasExited) is { } ended
                    ? throw new InvalidOperationException($"{ended.Name} has exited before {what}\n{Logs}")
                    : condition(),
            Timeouts.Longest,
            interval,
            details: () => Logs,
            what: what
        );

    /// <summary>
    /// Makes an idempotent call to a member, and retries it while it fails with Unavailable or DeadlineExceeded.
    /// </summary>
    public async Task<T> CallAsync<TRequest, T>(int index, string path, TRequest request, MessageParser<T> parser)
        where TRequest : IMessage<TRequest>
        where T : class, IMessage<T>
    {
        using var channel = Connect(index);
        T? answer = null;
        await UntilAsync($"{path} is answered", async () =>
        {
            try
            {
                answer = await channel.UnaryAsync(
                    path,
                    request,
                    parser,
                    new CallOptions { Timeout = TimeSpan.FromSeconds(30) }
                );
            }
            catch (GrpcException failure) when (failure.Code is StatusCode.Unavailable or StatusCode.DeadlineExceeded)
            {
                return false;
            }

            return true;
        });
        return answer!;
    }

    public void Dispose() => _cluster.Dispose();
}
