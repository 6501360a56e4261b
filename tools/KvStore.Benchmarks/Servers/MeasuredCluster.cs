using System.Diagnostics;
using System.Globalization;
using KvStore.Load;
using KvStore.Testing;

namespace KvStore.Benchmarks;

/// <summary>A fresh cluster of one side on loopback, whose processor time and memory are measured.</summary>
internal sealed class MeasuredCluster : IDisposable
{
    /// <summary>In a second of rest, the volumes write no more than this: a little for their journals.</summary>
    private const long RestingBytesMax = 1 << 20;

    // Errors only: neither side is to be measured by what it logs. The quota is above what any row writes.
    private static readonly string[] Flags = ["--log-level", "error", "--quota-backend-bytes", "137438953472"];

    /// <summary>
    /// A clean stop flushes buffers, and a start may read much of the store. A server that exceeds this limit gets no
    /// figure.
    /// </summary>
    private static readonly TimeSpan RestartLimit = TimeSpan.FromMinutes(15);

    /// <summary>Success, and what calls end with that their caller gave up: at etcd the third.</summary>
    private static readonly string[] CodesWithoutRefusal =
    [
        "grpc_code=\"OK\"",
        "grpc_code=\"Canceled\"",
        "grpc_code=\"Unknown\"",
    ];

    /// <summary>Merging two million versions takes some ten seconds.</summary>
    private static readonly TimeSpan SettleLimit = TimeSpan.FromMinutes(2);

    private readonly TestFolder _folder;
    private readonly HttpClient _http;
    private readonly List<Volume> _volumes = [];
    private ServerProcess[] _members;
    private PinnedFiles? _pinnedFiles;

    private MeasuredCluster(
        TestFolder folder,
        Certificates? certificates,
        string program,
        int members,
        long? memoryBytes,
        string[] flags
    )
    {
        _folder = folder;
        _http = certificates?.CreateHttpClient() ?? new HttpClient();
        Certificates = certificates;
        Program = ServerProgram.Of(program);
        _members =
            members == 1 && certificates is null
                ? [ServerProcess.OneMember(program, _folder.Combine("data"), flags)]
                : ServerProcess.Cluster(program, _folder.Path, members, Scheme, _ =>
                    [.. flags, .. certificates?.MemberFlags ?? []]
                );
        if (memoryBytes is { } bytes)
        {
            _members =
            [
                .. _members.Select(member => new ServerProcess(
                    program,
                    member.Name,
                    member.ClientPort,
                    member.PeerPort,
                    [.. member.Arguments, .. MemoryAllowance.Flags(Program.IsEtcd, bytes)],
                    MemoryAllowance.Environment(Program.IsEtcd, bytes)
                )),
            ];
        }

        Memory = new MemoryPeaks(() => Processes);
    }

    /// <summary>Null without TLS.</summary>
    public Certificates? Certificates { get; }

    public MemoryPeaks Memory { get; }

    /// <summary>The API server that uses this cluster, if there is one. It ends with the cluster.</summary>
    public ApiServer? ApiServer { get; set; }

    /// <summary>The members' client URLs, in the order of <see cref="Endpoints"/>.</summary>
    public IReadOnlyList<string> Urls => [.. _members.Select(UrlOf)];

    /// <summary>The first leader comes first, so that a single client takes the same way on both sides.</summary>
    public IReadOnlyList<string> Endpoints => [.. _members.Select(member => member.Endpoint)];

    /// <summary>Of the members, in their order.</summary>
    public IReadOnlyList<int> Processes => [.. _members.Select(member => member.Process.Id)];

    /// <summary>The lines that each member has logged so far, in the order of the members.</summary>
    public IReadOnlyList<string[]> Logs =>
        [.. _members.Select(static member => member.Process.Errors.Split('\n', StringSplitOptions.RemoveEmptyEntries))];

    /// <summary>The members whose processes have ended.</summary>
    public IEnumerable<ServerProcess> Ended =>
        _members.Where(static member => member.WasStarted && member.Process.HasExited);

    /// <summary>The member that led when the cluster had started.</summary>
    public ServerProcess First => _members[0];

    public ServerProgram Program { get; }

    public string Folder => _folder.Path;

    private string Scheme => Certificates is null ? "http" : "https";

    public static async Task<MeasuredCluster> StartAsync(
        string program,
        int members,
        long? memoryBytes = null,
        string[]? further = null,
        bool usesTls = false,
        PeerLinks? links = null,
        Func<ServerProcess, ServerProcess>? confine = null,
        VolumeModel? volume = null
    )
    {
        var folder = new TestFolder();
        var certificates = usesTls ? await Certificates.MakeAsync(folder.Combine("certificates")) : null;
        var cluster = new MeasuredCluster(
            folder,
            certificates,
            program,
            members,
            memoryBytes,
            [.. Flags, .. further ?? []]
        );
        try
        {
            if ((VolumeModel.OfMembers ?? volume) is { } model)
                await cluster.MountVolumesAsync(model);
            if (links is not null)
                cluster._members = links.Connect(cluster._members, cluster.Scheme);
            if (confine is not null)
                cluster._members = [.. cluster._members.Select(confine)];
            foreach (var member in cluster._members)
                member.Start();
            foreach (var member in cluster._members)
                await cluster.UntilHealthyAsync(member);
            if (members > 1)
                await cluster.PutLeaderFirstAsync();
            return cluster;
        }
        catch
        {
            // Left alone it would run beside all that is measured later.
            cluster.Dispose();
            throw;
        }
    }

    /// <summary>Keeps the members' stores in the page cache from now on.</summary>
    public void PinFiles() => _pinnedFiles ??= new PinnedFiles(Folder);

    /// <summary>
    /// Writes every key of a space once, so that reads find something and puts overwrite; the time it took.
    /// </summary>
    public Task<TimeSpan> FillAsync(KeySpace keys) =>
        CompleteAsync(new PutWorkload(keys, ClusterLoad.Options, isSequential: true), clients: 200, keys.Count);

    /// <summary>
    /// As <see cref="FillAsync"/>, with many puts in a transaction, where it does not matter how the keys came.
    /// </summary>
    public Task<TimeSpan> FillInBatchesAsync(KeySpace keys, int clients = 20)
    {
        var batches = new BatchPutWorkload(keys, ClusterLoad.Options);
        return CompleteAsync(batches, clients, batches.Calls);
    }

    /// <summary>Makes this many calls to the first member, which must all succeed; the time that they took.</summary>
    public async Task<TimeSpan> CompleteAsync(IWorkload workload, int clients, long calls)
    {
        using var channels = new Channels(this, connections: 20, members: 1);
        return await ClusterLoad.CompleteAsync(workload, channels.All, clients, calls);
    }

    /// <summary>Waits until the members have done what a load left them to do, merging above all.</summary>
    public Task SettleAsync() => SettleAsync(TimeSpan.FromSeconds(1));

    /// <summary>Waits until the members have been nearly idle for this long.</summary>
    public async Task SettleAsync(TimeSpan rest)
    {
        using var limit = new CancellationTokenSource(SettleLimit);
        bool isBusy;
        do
        {
            // Each look has a new timer, because a tick that passed during a slow sync would cut the look short.
            using var look = new PeriodicTimer(rest);
            var time = CpuTime();
            var bytes = WrittenBytes();
            await look.WaitForNextTickAsync(limit.Token);
            await Task.WhenAll(_volumes.Select(static volume => volume.Device.SyncAsync()));
            isBusy = CpuTime() - time > look.Period / 10 || WrittenBytes() - bytes > RestingBytesMax;
        } while (isBusy);
    }

    /// <summary>The disk that the members share, or the volume of the first leader.</summary>
    public Task<BlockDevice> DiskAsync() =>
        BlockDevice.OfAsync(_volumes.Count == 0 ? Folder : _folder.Combine(_members[0].Name));

    /// <summary>The bytes that all members' volumes have written so far; 0 without volumes.</summary>
    public long WrittenBytes() => _volumes.Sum(static volume => volume.WrittenBytes);

    /// <summary>Ends the only member in order and starts it on its data; the time until it answered.</summary>
    /// <param name="isCold">Whether the system forgets what it cached of the data in between.</param>
    public async Task<TimeSpan> RestartAsync(bool isCold)
    {
        var member = _members[0];
        member.Process.Signal(ChildProcess.SignalTerminate);
        await member.Process.WaitForExitAsync(RestartLimit);
        if (isCold)
            await ForgetCachedFilesAsync();
        var started = Stopwatch.GetTimestamp();
        member.Start();
        Memory.Forget();
        await UntilHealthyAsync(member);
        return Stopwatch.GetElapsedTime(started);
    }

    /// <summary>Starts the first member again after a signal. The present leader then comes first.</summary>
    public async Task ReviveFirstAsync()
    {
        if (!First.Process.HasExited)
            await First.KillAsync();
        First.Start();
        await UntilHealthyAsync(First);
        await PutLeaderFirstAsync();
    }

    /// <summary>A second member for a cluster of one without TLS. The caller adds, starts and disposes it.</summary>
    public ServerProcess DescribeJoining()
    {
        var member = ServerProcess.OneMember(
            First.Program,
            _folder.Combine("joining"),
            [.. Flags, .. Program.KubeadmFlags]
        );
        var both = $"{First.Name}=http://127.0.0.1:{First.PeerPort},joining=http://127.0.0.1:{member.PeerPort}";
        return member.With("--name=joining", "--initial-cluster-state=existing", $"--initial-cluster={both}");
    }

    /// <summary>
    /// Bytes of all files of the members. A member under load may delete a file while they are counted.
    /// </summary>
    public long DiskBytes() =>
        new DirectoryInfo(Folder)
            .EnumerateFiles("*", SearchOption.AllDirectories)
            .Sum(file => file.Exists ? file.Length : 0);

    /// <summary>User and system time of all members.</summary>
    public TimeSpan CpuTime() => new(Processes.Sum(static process => CpuClocks.OfProcess(process).Ticks));

    /// <summary>Calls that were refused so far.</summary>
    public Task<long> RefusalsAsync() =>
        CountAsync(line =>
            line.StartsWith("grpc_server_handled_total{", StringComparison.Ordinal)
            && !CodesWithoutRefusal.Any(code => line.Contains(code, StringComparison.Ordinal))
        );

    /// <summary>The sum of some lines of the members' metrics.</summary>
    public async Task<double> SumAsync(Func<string, bool> isCounted) =>
        (await Task.WhenAll(_members.Select(member => SumAsync(member, isCounted)))).Sum();

    public void Dispose()
    {
        LogEndedMembers();
        ApiServer?.Dispose();
        _pinnedFiles?.Dispose();
        Memory.Dispose();
        _http.Dispose();
        foreach (var member in _members)
            member.Dispose();
        UnmountVolumes();
        _folder.Dispose();
    }

    /// <summary>A member's last words are the only trace of a rare crash, so they go to the standard error.</summary>
    private void LogEndedMembers()
    {
        foreach (var member in Ended)
            Console.Error.WriteLine($"{member.Name} ended with {member.Process.ExitCode}:\n{member.Process.Errors}");
    }

    private async Task MountVolumesAsync(VolumeModel model)
    {
        var needed = _members.Length * model.Gigabytes;
        var available = Machine.AvailableMemoryBytes() >> 30;
        if (needed >= available)
            throw new InvalidOperationException(
                $"the volumes may take {needed} GiB of memory, and {available} are available; lower --volume-gigabytes"
            );
        foreach (var member in _members)
            _volumes.Add(await Volume.MountAsync(model, _folder.Combine(member.Name)));
        _members = [.. _members.Select(member => member.With("--data-dir", _folder.Combine($"{member.Name}/data")))];
    }

    private void UnmountVolumes()
    {
        if (_volumes.Count == 0)
            return;
        var megabytes = string.Join(" + ", _volumes.Select(static volume => volume.WrittenBytes / 1_000_000));
        Console.Error.WriteLine($"{Program.VersionLine} wrote {megabytes} MB to its volumes");
        _volumes.ForEach(static volume => volume.Dispose());
        _volumes.Clear();
    }

    /// <summary>
    /// Of these files only (posix_fadvise, by dd's nocache without a byte copied): the rest of the machine keeps its
    /// cache.
    /// </summary>
    private async Task ForgetCachedFilesAsync()
    {
        foreach (var file in Directory.EnumerateFiles(Folder, "*", SearchOption.AllDirectories))
        {
            var done = await ChildProcess.RunAsync(
                "dd",
                [$"of={file}", "oflag=nocache", "conv=notrunc,fdatasync", "count=0", "status=none"]
            );
            if (done.ExitCode != 0)
                throw new InvalidOperationException($"the system still caches the files: {done.Errors}");
        }
    }

    private string UrlOf(ServerProcess member) => $"{Scheme}://{member.Endpoint}";

    private async Task<long> CountAsync(Func<string, bool> isCounted) => (long)await SumAsync(isCounted);

    private async Task<double> SumAsync(ServerProcess member, Func<string, bool> isCounted)
    {
        var page = await _http.GetStringAsync(new Uri($"{UrlOf(member)}/metrics"));
        return page.Split('\n')
            .Where(isCounted)
            .Sum(line => double.Parse(line[(line.LastIndexOf(' ') + 1)..], CultureInfo.InvariantCulture));
    }

    private async Task PutLeaderFirstAsync()
    {
        static bool IsLeaderLine(string line) => line.StartsWith("etcd_server_is_leader ", StringComparison.Ordinal);
        var leads = await Task.WhenAll(_members.Select(member => SumAsync(member, IsLeaderLine)));
        _members =
        [
            .. _members.Zip(leads).OrderByDescending(static pair => pair.Second).Select(static pair => pair.First),
        ];
    }

    private async Task<bool> IsHealthyAsync(ServerProcess member)
    {
        try
        {
            using var response = await _http.GetAsync(new Uri($"{UrlOf(member)}/health"));
            return response.IsSuccessStatusCode;
        }
        catch (Exception failed) when (failed is HttpRequestException or TaskCanceledException)
        {
            return false;
        }
    }

    private async Task UntilHealthyAsync(ServerProcess member)
    {
        using var limit = new CancellationTokenSource(RestartLimit);
        using var poll = new PeriodicTimer(TimeSpan.FromMilliseconds(20));
        while (!await IsHealthyAsync(member))
        {
            if (member.Process.HasExited)
                throw new InvalidOperationException($"{member.Name} ended:\n{member.Process.Errors}");
            if (limit.IsCancellationRequested)
                throw new TimeoutException(
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"{member.Name} did not answer within {RestartLimit.TotalMinutes} minutes"
                    )
                );
            await poll.WaitForNextTickAsync(CancellationToken.None);
        }
    }
}
