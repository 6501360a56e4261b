using KvStore.Api;
using KvStore.Archive;
using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Proxy;
using KvStore.Server;
using KvStore.StateMachine;
using Microsoft.Extensions.Logging.Abstractions;
using static KvStore.Architecture.Tests.Figures;

namespace KvStore.Architecture.Tests;

/// <summary>Generates docs/reference/limits.md. Every limit is read from the code that enforces it.</summary>
internal static class LimitsPage
{
    private static readonly NodeOptions _node = Defaults<NodeOptions>();
    private static readonly ApiOptions _api = Defaults<ApiOptions>();
    private static readonly GrpcKestrelOptions _clients = new();
    private static readonly MemoryBudget[] _budgets =
    [
        .. new long[] { 64, 128, 256, 1024, 2048, 8192 }.Select(BudgetOf),
    ];

    public static string Write()
    {
        var page = new MarkdownPage();
        page.Heading("# Numeric limits");
        page.Line(
            "These values hold with the default settings. A row names the [flag](flags.md) that changes its value, if there is one."
        );
        page.Line("The [memory budget](#memory) sets the limits on sizes and on the number of clients.");
        Section(page, "Requests", Requests());
        Section(page, "Leases and watches", LeasesAndWatches());
        Section(page, "Connections", Connections());
        AppendMemory(page);
        AppendCounts(page);
        AppendOverloads(page);
        Section(page, "Members", Members());
        Section(page, "Users and certificates", UsersAndCertificates());
        Section(
            page,
            "Limits by prefix",
            [
                ("Limits in a cluster", Count(LimitTable.LimitsMax)),
                ("Length of a prefix", Bytes(LimitTable.PrefixBytesMax)),
            ]
        );
        Section(page, "Archive", Archive());
        Section(page, "Audit log", Audit());
        Section(page, "kvctl top", Top());
        Section(page, "The console", Console());
        Section(page, "Decoded values", Decoding());
        Section(page, "gRPC proxy", Proxy());
        return page.MadeFrom("the constants that LimitsPage.cs names");
    }

    private static void Section(MarkdownPage page, string title, (string What, string Value)[] rows)
    {
        page.Heading($"## {title}");
        page.Table(["Limit", "Value"], rows.Select(static row => (string[])[row.What, row.Value]));
    }

    /// <summary>Creates an options object with its defaults. Required properties stay unset.</summary>
    private static T Defaults<T>() => Activator.CreateInstance<T>();

    private static MemoryBudget BudgetOf(long mebibytes) =>
        MemoryBudget.Of(mebibytes * MemoryBudget.Mebi, containerBytes: null, long.MaxValue);

    private static NodeOptions NodeOf(MemoryBudget budget) => budget.Limit(_node, new EntryLimits());

    private static DescriptorBudget DescriptorsOf(int files, MemoryBudget budget) =>
        DescriptorBudget.Share(files, budget, NullLogger.Instance);

    private static (string, string)[] Requests() =>
        [
            (
                "Size of a request, and so of a key with its value (`--max-request-bytes`)",
                Bytes(ServerOptions.MaxRequestBytesFlag.Default)
            ),
            ("Highest setting of `--max-request-bytes`", Bytes(RequestSizes.RequestBytesMax)),
            (
                "Size of a request that `kvctl` sends (its own `--max-request-bytes`)",
                Bytes(Constant("Ctl.GlobalFlags.SendBytesDefault"))
            ),
            ("Operations in a transaction (`--max-txn-ops`)", Count(ServerOptions.MaxTxnOpsFlag.Default)),
            ("Depth of nested transactions", Count(RequestValidator.NestedTxnsMax)),
            (
                "Size of all stored versions, the quota (`--quota-backend-bytes`)",
                Bytes(Constant("Server.ServerOptionsReader.DefaultQuotaBytes"))
            ),
            ("Time until a request times out, which includes two election timeouts", Time(_api.RequestTimeout)),
            (
                "Time that a write may wait for its turn; less with a shorter deadline",
                Time(_api.RequestTimeout * QueuedWrite.TimeoutShare)
            ),
            (
                "Longest time of a write without a deadline, whose timeout begins anew after that wait",
                Time(_api.RequestTimeout * (1 + QueuedWrite.TimeoutShare))
            ),
            (
                $"Lists above {Bytes(Constant("Api.ListPermit.BytesMin"))} that a busy member runs at once, for each [processor](memory.md#processors); further ones wait",
                Count(_api.ListsMax / Processors.Count)
            ),
            ("Snapshots that clients read from one member at once", Count(_node.StoreCopiesMax)),
        ];

    private static (string, string)[] LeasesAndWatches() =>
        [
            (
                "Shortest TTL of a lease, which grows with `--election-timeout`",
                Time(LeaseRules.TtlSecondsMin(_node.ElectionTicks, _node.TickInterval))
            ),
            ("Longest TTL of a lease", $"{Count(LeaseRules.TtlSecondsMax)} seconds"),
            (
                "Interval at which the remaining time of a long lease is saved",
                Time(Defaults<LessorOptions>().CheckpointInterval)
            ),
            (
                "Queries of the remaining time that a member handles at once; further ones wait",
                Count(Constant("Api.CallQueues.LeaseQueriesMax"))
            ),
            ("Time that a watch stream may stay unread while others wait for its memory", Time(_node.Watch.StallMax)),
        ];

    private static (string, string)[] Connections() =>
        [
            .. new[] { 1024, 65_536 }.Select(static files =>
                (
                    $"Client connections, with a limit of {Count(files)} open files and a budget of 1 GiB",
                    Count(DescriptorsOf(files, BudgetOf(1024)).Clients.Max)
                )
            ),
            ("Connections to `--listen-peer-urls`", Count(Constant("Server.DescriptorBudget.PeerConnectionsMax"))),
            (
                "Calls on one connection to the peer port, or to a port without gRPC; further ones wait",
                Count(_clients.StreamsPerConnectionMax)
            ),
            ("Time for a TLS handshake", Time(_clients.HandshakeTimeout)),
            ("Time for the headers of a request", Time(_clients.HeadersTimeout)),
            ("Size of the headers of a request", Bytes(_clients.RequestHeaderBytesMax)),
            ("Number of the headers of a request", Count(_clients.RequestHeadersMax)),
        ];

    private static void AppendMemory(MarkdownPage page)
    {
        static string[] Row(string what, Func<MemoryBudget, long> bytes) =>
            [what, .. _budgets.Select(budget => Count(Mebibytes(bytes(budget))))];

        page.Heading("## Memory");
        page.Line(
            $"A member divides its budget (`--memory-bytes`, at least {Bytes(MemoryBudget.BytesMin)}) as follows. The values are in MiB."
        );
        page.Table(
            ["Budget", .. _budgets.Select(static budget => Bytes(budget.Bytes))],
            [
                Row("Cache of the store", static budget => budget.BlockCacheBytes),
                Row("Each memtable", static budget => budget.WriteBufferBytes),
                Row("Heap", static budget => budget.HeapBytes),
                Row("Part of the heap for keys and leases", static budget => budget.KeyBytes),
                Row("Largest request, whatever `--max-request-bytes` allows", static budget =>
                    Math.Min(budget.RequestBytesMax(), RequestSizes.RequestBytesMax)
                ),
                Row("Largest response that is built in memory", static budget =>
                    budget.Limit(_node, new EntryLimits()).Applier.ResponseBytesMax
                ),
                Row("Events of one revision", static budget =>
                    budget.Limit(_node, new EntryLimits()).Watch.PassBytesMax
                ),
                Row("Changes on their way to the archive's queue on disk", static budget => budget.ArchiveRingBytes()),
                Row("Connections and their calls, without keys", static budget => budget.ClientBytes(keyBytes: 0)),
                Row("Connections and their calls, with the most keys", static budget =>
                    budget.ClientBytes(budget.KeyBytes)
                ),
                Row("Watchers, at about 0.6 KiB each", static budget => NodeOf(budget).Watch.WatcherBytesMax),
                Row("Calls that wait for their turn, in each queue", static budget =>
                    budget.Limit(_api, new EntryLimits()).Memory.QueueBytesMax
                ),
                Row("Uncommitted writes", static budget => NodeOf(budget).UncommittedBytesMax),
                Row("Writes that wait for a leader", static budget => NodeOf(budget).HeldBytesMax),
            ]
        );
    }

    private static void AppendCounts(MarkdownPage page)
    {
        static string[] Row(string what, Func<MemoryBudget, int> count) =>
            [what, .. _budgets.Select(budget => Count(count(budget)))];

        page.Heading("## Counts that follow from the memory");
        page.Line(
            "A member or proxy that reaches one of these counts logs a line that begins with `too many`, with advice."
        );
        page.Line(
            $"Each open call also takes {Bytes(ConnectionMemory.CallBytes)} of the memory for connections, which may run out first."
        );
        page.Table(
            ["Budget", .. _budgets.Select(static budget => Bytes(budget.Bytes))],
            [
                Row(
                    "Calls and streams on one gRPC connection (`--max-concurrent-streams`); further ones wait",
                    static budget => budget.Streams()
                ),
                Row("Messages that wait for consensus", static budget => NodeOf(budget).ConsensusInboxMax),
                Row("Reads that wait for a leader", static budget => NodeOf(budget).WaitingReadsMax),
                Row("Writes that wait for a leader", static budget => NodeOf(budget).HeldProposalsMax),
                Row("Valid simple tokens; the least recently used ones go first", static budget => budget.Tokens()),
                Row("Connections to `--listen-metrics-urls`, with a limit of 65,536 open files", static budget =>
                    DescriptorsOf(65_536, budget).Metrics.Max
                ),
                Row("Watchers of a gRPC proxy", static budget =>
                    budget.Limit(Defaults<GrpcProxyOptions>()).WatchersMax
                ),
            ]
        );
    }

    private static void AppendOverloads(MarkdownPage page)
    {
        var limits = OverloadLimits();
        page.Heading("## Causes of too many requests");
        page.Line(
            "Clients get one error for all causes. The log and `kvstore_overload_refusals_total` name the cause."
        );
        page.Table(
            ["Cause", "Limit", "Meaning and remedy"],
            Overload.All.Select(overload => (string[])[$"`{overload.Cause}`", limits[overload], overload.Advice])
        );
    }

    /// <summary>
    /// Maps each cause of overload to its limit. Generating the page fails if a cause is missing here.
    /// </summary>
    private static Dictionary<Overload, string> OverloadLimits()
    {
        const string Share = "[a share of the memory](#memory)";
        const string Queue = $"the call's timeout, or {Share}";
        const string Counted = "[a count that follows from the memory](#counts-that-follow-from-the-memory)";
        return new()
        {
            [Overload.Inbox] = Counted,
            [Overload.SlowWrites] = Queue,
            [Overload.Log] = Share,
            [Overload.Apply] = $"{Count(_node.ApplyInboxMax)} waiting groups of calls",
            [Overload.HeldWrites] = Share,
            [Overload.Reads] = Queue,
            [Overload.LeaderTransfer] = "one target at a time, with any number of calls",
            [Overload.Membership] = $"{Count(_node.MembershipChangesMax)} waiting changes",
            [Overload.Hashes] = $"{Count(_node.WaitingHashesMax)} waiting calls",
            [Overload.StoreCopies] = $"up to {Count(_node.StoreCopiesMax)} snapshots; further callers wait",
            [Overload.Watchers] = Share,
            [Overload.Passwords] = Queue,
            [Overload.Top] = $"a wait of {Time(_api.RequestTimeout)}",
            [Overload.Connections] = Share,
            [Overload.Requests] =
                $"a wait of {Time(_api.RequestTimeout)} for memory, or {Bytes(_clients.ConnectionWindowBytes / 4 * 3)} of a connection's requests that wait unread",
            [Overload.Responses] = $"a wait of {Time(_api.RequestTimeout)} for memory",
            [Overload.SlowClient] = $"a delay of {Time(SharedBudget.SlowAfter)}, while others wait for memory",
        };
    }

    private static double Mebibytes(double bytes) =>
        Math.Round(bytes / MemoryBudget.Mebi, bytes < 10 * MemoryBudget.Mebi ? 1 : 0);

    private static (string, string)[] Members() =>
        [
            ("Learners in a cluster (`--max-learners`)", Count(ServerOptions.MaxLearnersFlag.Default)),
            ("Part of the leader's log that a learner needs for its promotion", $"{_node.PromotePercent} %"),
            (
                "Entries that a learner may lack when `member replace` promotes it",
                Count(_node.AutoPromoteLagEntriesMax)
            ),
            (
                "Highest setting of `--election-timeout`",
                $"{Count(Constant("Server.ServerOptionsReader.ElectionMillisMax"))} ms"
            ),
            (
                "Time for an orderly stop, after which the process ends anyway",
                Time(Constant("Server.ProcessStop._stopTimeMax"))
            ),
            ("Size of the configuration file", Bytes(Constant("Server.ConfigFileText.BytesMax"))),
        ];

    private static (string, string)[] UsersAndCertificates() =>
        [
            ("Length of a password", Bytes(Constant("Api.PasswordHasher.BytesMax"))),
            (
                "Life of a simple token after its last use (`--auth-token-ttl`)",
                Time(ServerOptions.AuthTokenTtlFlag.Default)
            ),
            ("Largest RSA key in a certificate", $"{Count(Constant("Grpc.CertificateCheck.RsaBitsMax"))} bits"),
            (
                "Time before a certificate expires, from which a member warns",
                Time(Constant("Server.CertificateExpiry._warnBefore"))
            ),
        ];

    private static (string, string)[] Archive()
    {
        var archive = Defaults<ArchiveOptions>();
        return
        [
            (
                "Time between two uploads of changes, unless they fill an object (`--archive-interval`)",
                Time(archive.SegmentInterval)
            ),
            ("Interval at which a follower checks that its changes are archived", Time(archive.CheckInterval)),
            ("Interval at which small objects are merged and old ones removed", Time(archive.UpkeepInterval)),
            ("Longest time between two bases, if there are changes", Time(archive.BaseInterval)),
            (
                "Changes that cause a new base (a copy of the whole store); a larger base needs its own size in changes",
                Bytes(archive.BaseAfterBytes)
            ),
            ("Time that objects are kept beyond `--archive-retention`", Time(archive.RestoreGrace)),
            (
                "Time that a member waits for an archive that has vanished, before it begins a new one",
                Time(archive.MountTimeout)
            ),
        ];
    }

    private static (string, string)[] Audit() =>
        [
            (
                "Lines that wait for the file, before further ones are dropped",
                Bytes(Defaults<AuditOptions>().QueueBytesMax)
            ),
            ("Time of one write, after which the log counts as behind", Time(Defaults<AuditOptions>().StallTime)),
            ("Prefixes in the policy file", Count(Constant("Server.AuditPolicyFile.PrefixesMax"))),
            ("Length of a key or another text in a line", Bytes(Constant("Api.AuditLine.TextBytesMax"))),
            (
                "A list in a line, such as the deleted keys",
                $"{Count(Constant("Api.AuditLine.ListItemsMax"))} items or {Bytes(Constant("Api.AuditLine.ListBytesMax"))}"
            ),
        ];

    private static (string, string)[] Top() =>
        [
            ("Longest `--window`", Time(TopOptions.WindowSecondsMax)),
            ("Highest `--depth`", Count(TopOptions.DepthMax)),
            (
                "Recent calls that a member remembers (`--top-buffer-bytes`); more calls shorten the window",
                Bytes(Defaults<TopOptions>().BufferBytes)
            ),
            (
                "Prefixes, users or clients in a report; above it, small rows are missing",
                Count(Defaults<TopOptions>().RowsMax)
            ),
            (
                "Prefixes in each of the metrics of `--metrics-prefix-depth`",
                Count(Constant("Api.PrefixMetrics.SeriesMax"))
            ),
        ];

    private static (string, string)[] Console() =>
        [
            ("Interval at which the console asks each member", Time(Constant("Ctl.ClusterMonitor._interval"))),
            ("Samples that the charts keep", Count(Constant("Ctl.ClusterMonitor.SamplesMax"))),
            ("Requests of the browser at once", Count(Constant("Ctl.ConsoleServer.CallsMax"))),
            ("Size of a request of the browser", Bytes(Constant("Ctl.ConsoleRequest.BytesMax"))),
            ("Size of a member's answer", Bytes(Constant("Ctl.ConsoleApi.ReceiveBytesMax"))),
            ("Rows in a page of the tree of keys", Count(Constant("Ctl.FolderScan.ChildrenMax"))),
            ("Part of a key that forms folders", Bytes(Constant("Ctl.FolderScan.FolderBytesMax"))),
            ("Rows in a page of leases, users or roles", Count(Constant("Ctl.PageJson.RowsMax"))),
            ("Keys that are shown for a lease", Count(Constant("Ctl.LeaseLists.KeysMax"))),
            ("Permissions that are shown for a role", Count(Constant("Ctl.AccessLists.PermissionsMax"))),
            ("Keys that a search reads with one call", Count(Constant("Ctl.KeyWalk.BatchKeysMax"))),
            ("Length of the text to search for", Bytes(Constant("Ctl.KeyScans.PartBytesMax"))),
            ("Hits of a search at a time", Count(Constant("Ctl.KeyScans.HitsMax"))),
            ("Versions of a key at a time", Count(Constant("Ctl.KeyHistory.VersionsMax"))),
            ("Time for a search of deletions", Time(Constant("Ctl.DeletionSearch._searchTimeout"))),
            (
                "Previous values that the Watch page reads in a second",
                Count(Constant("Ctl.WatchedValues.ReadsPerSecondMax"))
            ),
        ];

    private static (string, string)[] Decoding() =>
        [
            ("Size of a value that is decoded", Bytes(Constant("Decoding.DecodingLimits.ValueBytesMax"))),
            ("Levels of nesting", Count(Constant("Decoding.DecodingLimits.DepthMax"))),
            ("Fields and list items", Count(Constant("Decoding.DecodingLimits.PartsMax"))),
            ("Indentation that the text could need", Bytes(Constant("Decoding.DecodingLimits.IndentationMax"))),
            (
                "Differences between two values, above which the value is reported as changed as a whole",
                Count(Constant("Decoding.ValueChanges.ChangesMax"))
            ),
        ];

    private static (string, string)[] Proxy()
    {
        var proxy = Defaults<GrpcProxyOptions>();
        return
        [
            ("Keys of all watchers; more with a large budget", Bytes(proxy.WatchKeyBytesMax)),
            ("Events that wait for one client, before its watchers pause", Bytes(proxy.WatchStreamBytesMax)),
            ("Events that wait for all clients, before watchers pause earlier", Bytes(proxy.WatchBytesMax)),
            (
                "Cached answers to serializable reads",
                $"{Count(proxy.CacheEntriesMax)}, with {Bytes(proxy.CacheBytesMax)}"
            ),
            ("Age of a cached answer", Time(proxy.CacheAgeMax)),
            ("Time to look for a member with a leader, for a watch that requires one", Time(proxy.LeaderSearchTime)),
            ("Time for a member to answer a keep-alive, before the next member is tried", Time(proxy.RenewalTimeMax)),
            ("Time for open calls to finish at a stop", Time(proxy.StopTime)),
        ];
    }
}
