using System.Text.RegularExpressions;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Three real members, of which one is started again and again while one call on its files fails. Its directory is
/// never reset, so a trial also meets what the trials before it have left behind.
/// </summary>
internal sealed partial class FailedCallCluster : IDisposable
{
    private const int Keys = 3;

    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(20);
    private static readonly CallOptions _patient = new() { Timeout = Timeouts.Shorter };
    private static readonly HttpClient _http = new();

    private readonly ProcessCluster _cluster;
    private readonly FailingDisk _disk;
    private readonly ServerProcess _member;
    private readonly SortedDictionary<string, string> _values = new(StringComparer.Ordinal);
    private ulong _memberId;
    private int _puts;

    private FailedCallCluster(ProcessCluster cluster, FailingDisk disk)
    {
        _cluster = cluster;
        _disk = disk;
        _member = cluster.Substitute(cluster.Members[0].In(disk.Environment));
    }

    /// <summary>The member's log since the beginning of the latest trial.</summary>
    public string Log { get; private set; } = "";

    private GrpcChannel Peer => _cluster.ChannelOf(_cluster.Members[1]);

    private string StoresDirectory => Path.Combine(_cluster.Folder(_member.Name), "member/snap");

    /// <summary>KVSTORE_FAULT_SERVER names another server, and KVSTORE_FAULT_FLAGS has further flags for it.</summary>
    public static async Task<FailedCallCluster> StartAsync()
    {
        var flags = Environment.GetEnvironmentVariable("KVSTORE_FAULT_FLAGS") ?? "";
        var cluster = await ProcessCluster.MakeAsync(
            new()
            {
                Program = Environment.GetEnvironmentVariable("KVSTORE_FAULT_SERVER") ?? Checkout.Server,
                Flags = _ => flags.Split(' ', StringSplitOptions.RemoveEmptyEntries),
            }
        );
        var started = new FailedCallCluster(cluster, await FailingDisk.CreateAsync(cluster.Folder("m1")));
        try
        {
            await started.FillAsync();
            return started;
        }
        catch
        {
            started.Dispose();
            throw;
        }
    }

    /// <summary>Lists the calls from the beginning of a start until the member has served a put and a list.</summary>
    public async Task<IReadOnlyList<FileCall>> ListCallsAsync(bool isAfterKill)
    {
        await StopAsync(isAfterKill);
        _disk.BeginListing();
        _member.Start();
        (await ServesAsync()).Should().BeTrue(_member.Process.Errors);
        return _disk.EndListing();
    }

    /// <summary>
    /// Stops the member, and starts it while the call fails. If that start ends, the next one must succeed.
    /// </summary>
    public async Task<TrialResult> RunAsync(StartTrial trial)
    {
        await StopAsync(trial.IsAfterKill);
        var stores = Directory.GetDirectories(StoresDirectory);
        Log = "";
        _disk.Fail(trial.Call, trial.Error);
        _member.Start();
        var servesAtOnce = await ServesAsync();
        var wasReached = !_disk.TryWithdraw();
        // The call may have failed on another thread, just before the order was withdrawn.
        servesAtOnce = servesAtOnce && await ServesAsync();
        Log = _member.Process.Errors;
        var faults = new List<string>();
        if (!servesAtOnce)
        {
            if (_member.Process.ExitCode != 1)
                faults.Add($"the exit code is {_member.Process.ExitCode}");
            _member.Start();
            var serves = await ServesAsync();
            Log += _member.Process.Errors;
            serves.Should().BeTrue($"one restart must be enough after {trial}:\n{Log}");
        }

        if (!Directory.GetDirectories(StoresDirectory).ToHashSet().SetEquals(stores))
            faults.Add("the store was replaced");
        if (StackFrame().IsMatch(Log))
            faults.Add("a stack trace was printed");
        if (Fence().IsMatch(Log))
            faults.Add("a fence was raised");
        if (trial.Error == DiskError.NoMemory && Damage().IsMatch(Log))
            faults.Add("a lack of memory was called damage");
        // A wrong repair must not use up the repairs of the week, and so hide the next wrong one.
        File.Delete(Path.Combine(StoresDirectory, "repairs"));
        return new TrialResult(wasReached, NeededRestart: !servesAtOnce, faults);
    }

    public void Dispose()
    {
        _cluster.Dispose();
        _disk.Dispose();
    }

    /// <summary>Gives the member's store tables, which an orderly stop writes.</summary>
    private async Task FillAsync()
    {
        await _cluster.StartAllAsync();
        for (var key = 0; key < Keys; key++)
            await PutAsync(Peer);
        _memberId = (await _cluster.ChannelOf(_member).GetAsync("key")).Header.MemberId;
        await _member.TerminateAsync();
        await _cluster.StartMembersAsync(_member);
    }

    /// <summary>
    /// Each run adds tables. So the store is first merged, which makes all starts alike. A last put is only in the log.
    /// </summary>
    private async Task StopAsync(bool kills)
    {
        using var channel = _cluster.Connect(_member);
        var compaction = new CompactionRequest { Revision = await PutAsync(channel), Physical = true };
        await channel.UnaryAsync(GrpcPaths.Compact, compaction, CompactionResponse.Parser, _patient);
        await channel.UnaryAsync(GrpcPaths.Defragment, new DefragmentRequest(), DefragmentResponse.Parser, _patient);
        await PutAsync(channel);
        await (kills ? _member.KillAsync() : _member.TerminateAsync());
        if (!kills)
            _member.Process.ExitCode.Should().Be(0, _member.Process.Errors);
    }

    /// <summary>Waits until the member has passed <see cref="CheckAsync"/>. Returns false if it ends first.</summary>
    private async Task<bool> ServesAsync()
    {
        var serves = false;
        await Until.TrueAsync(
            async () => (serves = IsReady() && await CheckAsync()) || _member.Process.HasExited,
            Timeouts.Usual,
            _pollInterval,
            details: () => _member.Process.Errors
        );
        if (!serves)
            await _member.Process.WaitForExitAsync(Timeouts.Usual);
        return serves;

        bool IsReady() => _member.Process.Errors.Contains("ready to serve client requests", StringComparison.Ordinal);
    }

    /// <summary>
    /// Returns true if the member takes a put, lists all keys, and knows of no damage. Wrong answers fail the test.
    /// </summary>
    private async Task<bool> CheckAsync()
    {
        using var channel = _cluster.Connect(_member);
        try
        {
            await PutAsync(channel);
            var all = new RangeRequest { Key = ByteString.CopyFromUtf8("key"), RangeEnd = ByteString.CopyFrom(0) };
            var listed = await channel.UnaryAsync(GrpcPaths.Range, all, RangeResponse.Parser, _patient);
            listed.Header.MemberId.Should().Be(_memberId);
            listed.Kvs.Select(static pair => pair.Value.ToStringUtf8()).Should().Equal(_values.Values);
            var metrics = await _http.GetStringAsync(new Uri($"http://{_member.Endpoint}/metrics"));
            return metrics.Contains("\nkvstore_store_damaged 0", StringComparison.Ordinal);
        }
        catch (Exception failed) when (failed is GrpcException or HttpRequestException)
        {
            return false;
        }
    }

    /// <summary>Overwrites the keys in turn, and returns the revision. The next call repeats a failed put.</summary>
    private async Task<long> PutAsync(GrpcChannel channel)
    {
        var (key, value) = ($"key{_puts % Keys}", $"value{_puts}");
        var put = await channel.PutAsync(key, value, _patient.Timeout);
        _values[key] = value;
        _puts++;
        return put.Header.Revision;
    }

    [GeneratedRegex(@"   at [\w<]|Unhandled exception|internal error")]
    private static partial Regex StackFrame();

    /// <summary>Does not match the path of the file "fence", which the error of a failed call may have.</summary>
    [GeneratedRegex("(?<!/)fence")]
    private static partial Regex Fence();

    /// <summary>Does not match the line of a scrub that has found no damage.</summary>
    [GeneratedRegex("(?<!no )damage")]
    private static partial Regex Damage();
}

/// <param name="Call">The call that fails.</param>
/// <param name="Error">Its error.</param>
/// <param name="IsAfterKill">The run before the start ends with SIGKILL instead of SIGTERM.</param>
internal sealed record StartTrial(FileCall Call, DiskError Error, bool IsAfterKill)
{
    public override string ToString() => $"{Error} at {Call} after a {(IsAfterKill ? "kill" : "stop")}";
}

/// <param name="WasReached">False if this start did not make the call, so that nothing has failed.</param>
/// <param name="NeededRestart">The process has ended, and the next one serves.</param>
/// <param name="Faults">What must not have happened.</param>
internal sealed record TrialResult(bool WasReached, bool NeededRestart, IReadOnlyList<string> Faults);
