using System.Globalization;
using Google.Protobuf;
using Google.Protobuf.Collections;
using KvStore.Client;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;

namespace KvStore.Ctl;

internal static class MakeMirrorCommand
{
    /// <summary>How often to print the number of mirrored keys, as in etcdctl.</summary>
    private static readonly TimeSpan _reportInterval = TimeSpan.FromSeconds(30);

    /// <summary>
    /// A cluster that takes longer to answer is reported as unreachable. This is the default of `--command-timeout`,
    /// and outlasts an election.
    /// </summary>
    private static readonly TimeSpan _answerTimeout = TimeSpan.FromSeconds(5);

    private static Flag<string> DestCacertFlag =>
        Flag.Text("--dest-cacert", "", "Verify certificates of TLS enabled secure servers using this CA bundle");
    private static Flag<string> DestCertFlag =>
        Flag.Text(
            "--dest-cert",
            "",
            "Identify secure client using this TLS certificate file for the destination cluster"
        );
    private static Flag<bool> DestInsecureTransportFlag =>
        Flag.Boolean("--dest-insecure-transport", "Disable transport security for client connections", standard: true);
    private static Flag<string> DestKeyFlag =>
        Flag.Text("--dest-key", "", "Identify secure client using this TLS key file");
    private static Flag<string> DestPasswordFlag =>
        Flag.Text(
            "--dest-password",
            "",
            "Destination password for authentication (if this option is used, --user option shouldn't include password)"
        );
    private static Flag<string> DestPrefixFlag =>
        Flag.Text(
            "--dest-prefix",
            "",
            "destination prefix to mirror a prefix to a different prefix in the destination cluster"
        );
    private static Flag<string> DestUserFlag =>
        Flag.Text(
            "--dest-user",
            "",
            "Destination username[:password] for authentication (prompt if password is not supplied)"
        );
    private static Flag<long> MaxTxnOpsFlag =>
        Flag.Integer(
            "--max-txn-ops",
            "128",
            "Maximum number of operations permitted in a transaction during syncing updates."
        );
    private static Flag<bool> NoDestPrefixFlag =>
        Flag.Boolean("--no-dest-prefix", "mirror key-values to the root of the destination cluster");
    private static Flag<string> PrefixFlag => Flag.Text("--prefix", "", "Key-value prefix to mirror");
    private static Flag<long> RevFlag => Flag.Integer("--rev", "0", "Specify the kv revision to start to mirror");

    public static CtlCommand Definition { get; } =
        new("make-mirror", "Makes a mirror at the destination etcd cluster", "[options] <destination>")
        {
            Flags = () =>
                [
                    DestCacertFlag,
                    DestCertFlag,
                    DestInsecureTransportFlag,
                    DestKeyFlag,
                    DestPasswordFlag,
                    DestPrefixFlag,
                    DestUserFlag,
                    MaxTxnOpsFlag,
                    NoDestPrefixFlag,
                    PrefixFlag,
                    RevFlag,
                ],
            HasTimeout = false,
            Formats = Formats.Ignored,
            NeedsSystemAuthorities = NeedsSystemAuthorities,
            Run = RunAsync,
        };

    private static async Task RunAsync(Invocation call)
    {
        call.RequireArguments(1, "make-mirror takes one destination argument");
        var plan = PlanOf(call.Line);
        using var destination = new KvClient(DestinationOf(call));
        call.WaitAtBusyMembers();
        var mirror = new Mirror(call, destination, plan);
        using var reporting = CancellationTokenSource.CreateLinkedTokenSource(call.Stopping);
        var report = Task.WhenAll(
            ReportAsync(call, mirror, reporting.Token),
            ReportOutagesAsync(call, mirror, "source", call.Client, plan.Prefix, reporting.Token),
            ReportOutagesAsync(call, mirror, "destination", destination, plan.DestinationPrefix, reporting.Token)
        );
        try
        {
            await call.Progress.WhileAsync(mirror.RunAsync(call.Stopping), () =>
                $"{mirror.Total:n0} mirrored, source at revision {mirror.Revision}"
            );
        }
        catch (Exception ended)
            when (ended is GrpcException { Code: StatusCode.ResourceExhausted }
                || (ended is OperationCanceledException or GrpcException && call.Stopping.IsCancellationRequested)
            )
        {
            if (mirror.Revision > 0)
                call.Errors.Write(
                    $"mirrored up to revision {mirror.Revision}; continue with --rev {mirror.Revision + 1}\n"
                );
            throw;
        }
        finally
        {
            await reporting.CancelAsync();
            await report;
        }
    }

    private static bool NeedsSystemAuthorities(ParseResult line) =>
        !SystemAuthorities.HasOwnTrust(line.Value(DestCacertFlag), line.Value(DestCertFlag), skipsVerification: false)
        || !SystemAuthorities.HasOwnTrust(line);

    private static MirrorPlan PlanOf(ParseResult flags)
    {
        var prefix = flags.Value(PrefixFlag);
        var destination = flags.Value(DestPrefixFlag);
        var isBare = flags.Value(NoDestPrefixFlag);
        if (isBare && destination.Length > 0)
            throw CtlException.Conflict("`--dest-prefix`", "`--no-dest-prefix`");
        var operations = flags.Value(MaxTxnOpsFlag);
        if (operations < 0)
            throw CtlException.BadArguments($"--max-txn-ops must be 0 or more, not {operations}");
        // As in etcdctl, 0 means no limit.
        var operationsMax = operations is 0 or > int.MaxValue ? int.MaxValue : (int)operations;
        // With --rev but no flag for the destination prefix, etcdctl strips the prefix. kvctl keeps the key names, as
        // without --rev.
        var renamed = isBare || destination.Length > 0 ? destination : prefix;
        return new MirrorPlan(GoText.ToBytes(prefix), GoText.ToBytes(renamed), flags.Value(RevFlag), operationsMax);
    }

    private static KvClientOptions DestinationOf(Invocation call)
    {
        var flags = call.Line;
        var tls = new TlsFlags(
            flags.Value(DestCacertFlag),
            flags.Value(DestCertFlag),
            flags.Value(DestKeyFlag),
            flags.Value(DestInsecureTransportFlag)
        );
        return GlobalFlags.ClientOptionsOf(
            call.ClientOptions,
            GoText.ToUnicode(call.Arguments[0]),
            tls,
            flags.Value(DestUserFlag),
            flags.Value(DestPasswordFlag),
            () => call.AskPassword("Destination Password: ")
        );
    }

    private static async Task ReportAsync(Invocation call, Mirror mirror, CancellationToken ended)
    {
        using var timer = new PeriodicTimer(_reportInterval, call.Environment.Time);
        try
        {
            while (await timer.WaitForNextTickAsync(ended))
            {
                await call.Output.WriteAsync(mirror.Total.ToString(CultureInfo.InvariantCulture) + "\n", ended);
                await call.Output.FlushAsync(ended);
            }
        }
        catch (OperationCanceledException)
        {
            // the mirror was stopped
        }
    }

    /// <summary>
    /// Probes a cluster with a read, at the start and after each interval in which nothing was copied, and warns if it
    /// is unreachable. The mirror's own calls have no timeout, and stop while the source is idle.
    /// </summary>
    private static async Task ReportOutagesAsync(
        Invocation call,
        Mirror mirror,
        string role,
        KvClient cluster,
        ByteString prefix,
        CancellationToken ended
    )
    {
        using var timer = new PeriodicTimer(_reportInterval, call.Environment.Time);
        try
        {
            var total = 0L;
            do
            {
                if (
                    total == mirror.Total
                    && await OutageOfAsync(cluster, prefix, call.Environment.Time, ended) is { } cause
                )
                    await call.Progress.InsertAsync(
                        WarningLine.Of($"cannot reach the {role}; still trying", "error", cause)
                    );
                else if (total == mirror.Total && role == "destination" && mirror.Refusal is { } refusal)
                    await call.Progress.InsertAsync(
                        WarningLine.Of("the destination refuses the changes; still trying", "error", refusal)
                    );
                total = mirror.Total;
            } while (await timer.WaitForNextTickAsync(ended));
        }
        catch (OperationCanceledException)
        {
            // the mirror was stopped
        }
    }

    /// <summary>
    /// Why the cluster does not answer. Null if it does, even with a refusal: the mirror's user may have no permission
    /// to read.
    /// </summary>
    private static async Task<string?> OutageOfAsync(
        KvClient cluster,
        ByteString prefix,
        TimeProvider time,
        CancellationToken ended
    )
    {
        using var timeout = new CancellationTokenSource(_answerTimeout, time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, ended);
        try
        {
            await cluster.Kv.RangeAsync(
                new RangeRequest { Key = KeyRange.Prefix(prefix.ToByteArray()).Key, CountOnly = true },
                limit.Token
            );
            return null;
        }
        catch (Exception failed) when (failed is OperationCanceledException or GrpcException)
        {
            ended.ThrowIfCancellationRequested();
            return failed switch
            {
                GrpcException refused => refused.IsTransient() || refused.IsOfLogIn ? refused.Message : null,
                { InnerException: GrpcException { Detail: { } detail } } => detail,
                _ => "no answer",
            };
        }
    }
}

/// <summary>
/// Mirrors the keys of one cluster to another. It copies all keys at one revision, then every change from the next
/// revision on. A transaction at the source is one transaction at the destination, unless it is too large there. Only
/// keys and values are copied; the destination has its own revisions, and the keys there have no leases. Use an
/// instance for one run. Any thread may read its progress counters.
/// </summary>
internal sealed class Mirror(Invocation call, KvClient destination, MirrorPlan plan)
{
    private readonly List<RequestOp> _pending = [];
    private long _pendingBytes;
    private long _total;
    private long _revision;

    /// <summary>Why the destination has not accepted the current transaction yet, or null.</summary>
    public string? Refusal { get; private set; }

    /// <summary>Puts and deletes that the destination has confirmed.</summary>
    public long Total => Interlocked.Read(ref _total);

    /// <summary>The last revision of the source that was copied completely. 0 until all keys are copied.</summary>
    public long Revision => Interlocked.Read(ref _revision);

    /// <summary>
    /// Runs until an error: the source's history was compacted, a cluster refuses a call, or a signal arrives.
    /// </summary>
    public async Task RunAsync(CancellationToken stopping)
    {
        var begin = plan.FirstRevision;
        if (plan.CopiesFirst)
        {
            var at = await CopyAsync(stopping);
            begin = at + 1;
        }

        await FollowAsync(begin, stopping);
    }

    private async Task<long> CopyAsync(CancellationToken stopping)
    {
        var range = KeyRange.Prefix(plan.Prefix.ToByteArray());
        var request = new RangeRequest { Key = range.Key, RangeEnd = range.End };
        var pages = call.Pages(PageSizes.Small);
        var revision = 0L;
        var held = HeldPages.ReadAsync(
            call,
            request,
            read => pages.ReadAsync(read, pinsRevision: true),
            mayReadWhole: true
        );
        await foreach (var page in held)
        {
            // All pages are read at the revision in the first page's header.
            if (revision == 0)
                revision = page.Header.Revision;
            foreach (var pair in page.Kvs)
                await AddAsync(Put(pair.Key, pair.Value), stopping);
        }

        await CommitAsync(stopping);
        Interlocked.Exchange(ref _revision, revision);
        return revision;
    }

    private async Task FollowAsync(long begin, CancellationToken stopping)
    {
        var range = KeyRange.Prefix(plan.Prefix.ToByteArray());
        var request = new WatchCreateRequest
        {
            Key = range.Key,
            RangeEnd = range.End,
            StartRevision = begin,
            Fragment = true,
        };
        var watcher = call.Client.Watch.Open(request, requiresLeader: call.ClientOptions.Endpoints.Count > 1);
        await foreach (var answer in watcher.ReadAllAsync(stopping))
        {
            if (answer.CompactRevision != 0 && !Protocol.ReplacedStore.IsCancellation(answer))
                throw CtlException.Failure("etcdserver: mvcc: required revision has been compacted");
            if (answer.Canceled)
                throw CtlException.Failure(
                    answer.CancelReason.Length > 0 ? GoText.Of(answer.CancelReason) : "watch is canceled by the server"
                );
            await ApplyAsync(answer.Events, stopping);
        }
    }

    private async Task ApplyAsync(RepeatedField<Event> events, CancellationToken stopping)
    {
        for (var at = 0; at < events.Count; at++)
        {
            var change = events[at];
            await AddAsync(
                change.Type == Event.Types.EventType.Put ? Put(change.Kv.Key, change.Kv.Value) : Delete(change.Kv.Key),
                stopping
            );
            if (at + 1 < events.Count && events[at + 1].Kv.ModRevision == change.Kv.ModRevision)
                continue;
            await CommitAsync(stopping);
            Interlocked.Exchange(ref _revision, change.Kv.ModRevision);
        }
    }

    private RequestOp Put(ByteString key, ByteString value) =>
        new()
        {
            RequestPut = new PutRequest { Key = plan.Renamed(key), Value = value },
        };

    private RequestOp Delete(ByteString key) =>
        new() { RequestDeleteRange = new DeleteRangeRequest { Key = plan.Renamed(key) } };

    private async Task AddAsync(RequestOp operation, CancellationToken stopping)
    {
        var bytes = operation.CalculateSize();
        if (
            _pending.Count == plan.TxnOperationsMax
            || (_pending.Count > 0 && _pendingBytes + bytes > MirrorPlan.TxnBytesMax)
        )
            await CommitAsync(stopping);
        _pending.Add(operation);
        _pendingBytes += bytes;
    }

    /// <summary>
    /// Sends the pending transaction, and retries after transient errors. Repeating puts and deletes is harmless,
    /// because nothing else should write to the destination.
    /// </summary>
    private async Task CommitAsync(CancellationToken stopping)
    {
        if (_pending.Count == 0)
            return;
        var request = new TxnRequest { Success = { _pending } };
        while (true)
        {
            try
            {
                await destination.Kv.TxnAsync(request, stopping);
                break;
            }
            catch (GrpcException away) when (away.IsTransient())
            {
                Refusal = away.Message;
                await Task.Delay(destination.Options.ResumePause, destination.Options.Time, stopping);
            }
        }

        Refusal = null;
        Interlocked.Add(ref _total, _pending.Count);
        _pending.Clear();
        _pendingBytes = 0;
    }
}

/// <summary>
/// What to mirror. Keys with `Prefix` (empty: all keys) are copied, with `DestinationPrefix` in its place. If
/// `FirstRevision` is 0 or 1, the current keys are copied first, and then their changes. `TxnOperationsMax` should not
/// exceed the destination's limit, by default 128.
/// </summary>
internal sealed record MirrorPlan(
    ByteString Prefix,
    ByteString DestinationPrefix,
    long FirstRevision,
    int TxnOperationsMax
)
{
    /// <summary>
    /// Maximum size of the keys and values in one transaction. Servers accept 1.5 MiB by default, which includes the
    /// encoding. A larger key and value are sent alone, and the destination decides.
    /// </summary>
    public const int TxnBytesMax = 1024 * 1024;

    public bool CopiesFirst => FirstRevision <= 1;

    public ByteString Renamed(ByteString key) =>
        ByteString.CopyFrom([.. DestinationPrefix.Span, .. key.Span[Prefix.Length..]]);
}
