using System.Globalization;
using KvStore.Client;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Real members with a user. All but the last flush very often. The last has files of the usual size, because the
/// joining of small files removes dead values, too, and would hide a cleaner that overlooks them.
/// </summary>
internal sealed class AgingCluster : IDisposable
{
    /// <summary>The promise of docs/concepts/sizing.md.</summary>
    public const double FilesPerDataMax = 1.5;

    private const string User = "root";
    private const string Password = "aging";

    private readonly HttpClient _http = new();

    private AgingCluster(ProcessCluster processes)
    {
        Processes = processes;
        Client = Connect(Oldest);
    }

    public static ulong Seed { get; } = (ulong)Number("KVSTORE_SEED", fallback: 1);

    public ProcessCluster Processes { get; }

    /// <summary>The member that a year never restarts.</summary>
    public ServerProcess Oldest => Processes.Members[0];

    /// <summary>A client of <see cref="Oldest"/>.</summary>
    public KvClient Client { get; }

    public static int Number(string variable, int fallback) =>
        Environment.GetEnvironmentVariable(variable) is { } text
            ? int.Parse(text, CultureInfo.InvariantCulture)
            : fallback;

    public static async Task<AgingCluster> StartAsync(int members)
    {
        string[] frequentFlushes = ["--snapshot-count=25"];
        var options = new ProcessClusterOptions
        {
            Members = members,
            Program = Environment.GetEnvironmentVariable("KVSTORE_LOAD_SERVER") ?? Checkout.Server,
            // With this budget and lifetime, the caches and the table of tokens are full early in a run.
            Flags = name =>
                [
                    .. name == $"m{members}" ? [] : frequentFlushes,
                    $"--memory-bytes={512 << 20}",
                    "--auth-token-ttl=60",
                    "--bcrypt-cost=4",
                ],
        };
        return new AgingCluster(await ProcessCluster.StartAsync(options));
    }

    /// <summary>A stall of the machine, an election or a restart may fail a call in these ways.</summary>
    public static bool IsTransient(Exception failure) =>
        failure is GrpcException or CompactedException or OperationCanceledException;

    public static async Task RetryAsync(Func<Task> step)
    {
        Exception? last = null;
        await Until.TrueAsync(SucceedsAsync, Timeouts.Longest, details: () => $"{last}");

        async Task<bool> SucceedsAsync()
        {
            try
            {
                await step();
                return true;
            }
            catch (Exception failure) when (IsTransient(failure))
            {
                last = failure;
                return false;
            }
        }
    }

    public async Task EnableAuthAsync()
    {
        using var anonymous = new KvClient(Processes.Url(Oldest));
        await anonymous.Auth.UserAddAsync(new AuthUserAddRequest { Name = User, Password = Password });
        await anonymous.Auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = User, Role = "root" });
        await anonymous.Auth.EnableAsync(new AuthEnableRequest());
    }

    public KvClient Connect(ServerProcess member) =>
        new(
            new KvClientOptions
            {
                Endpoints = [Processes.Url(member)],
                User = User,
                Password = Password,
            }
        );

    public Task<MetricsPage> MetricsAsync(ServerProcess member) => MetricsPage.ReadAsync(_http, member);

    public static async Task RestartAsync(ServerProcess member, bool kills)
    {
        Assert.False(member.Process.HasExited, $"{member.Name} has ended by itself");
        await (kills ? member.KillAsync() : member.TerminateAsync());
        member.Start();
        await member.UntilReadyAsync();
    }

    /// <summary>Compacts the history. A backup then makes each member flush, so that its files have all data.</summary>
    public async Task SettleAsync()
    {
        await RetryAsync(() => ShapedWriter.CompactAsync(Client));
        foreach (var member in Processes.Members)
            await RetryAsync(() => BackUpAsync(member));
    }

    public async Task BackUpAsync(ServerProcess member)
    {
        using var client = Connect(member);
        var bytes = 0L;
        await foreach (var part in client.Maintenance.SnapshotAsync())
            bytes += part.Blob.Length;
        bytes.Should().BePositive();
    }

    /// <summary>
    /// The size of the member's table files divided by that of its data, once the cleaner has had time.
    /// </summary>
    public async Task<double> FilesPerDataAsync(ServerProcess member)
    {
        var ratio = 0.0;
        try
        {
            await Until.TrueAsync(IsWithinLimitAsync, Timeouts.Shorter, interval: TimeSpan.FromMilliseconds(500));
        }
        catch (TimeoutException)
        {
            // The caller judges the last ratio.
        }

        return ratio;

        async Task<bool> IsWithinLimitAsync()
        {
            var dataBytes = (await MetricsAsync(member))["etcd_mvcc_db_total_size_in_use_in_bytes"];
            var tables = FilesOf(member).Where(static file => file.Extension == ".sst");
            ratio = tables.Sum(static file => file.Length) / dataBytes;
            return ratio <= FilesPerDataMax;
        }
    }

    public FileInfo[] FilesOf(ServerProcess member)
    {
        var directory = new DirectoryInfo(Processes.Folder(member.Name));
        return [.. directory.EnumerateFiles("*", SearchOption.AllDirectories).Where(static file => file.Exists)];
    }

    public void Dispose()
    {
        Client.Dispose();
        _http.Dispose();
        Processes.Dispose();
    }
}
