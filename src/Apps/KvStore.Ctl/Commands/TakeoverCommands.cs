using KvStore.EtcdFormat;
using KvStore.Grpc;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Platform.Linux;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>Commands for a takeover: starting KvStore on etcd's data directory (docs/operate/takeover.md).</summary>
internal static class TakeoverCommands
{
    public static CommandGroup Group { get; } =
        new("takeover", "Commands for starting KvStore on etcd's data directories")
        {
            MayBeShortened = false,
            Subcommands =
            {
                new CtlCommand(
                    "check",
                    "Checks a running etcd cluster, or with --data-dir one member's files, and shows the space and the order"
                )
                {
                    Example = "--data-dir /var/lib/etcd",
                    Flags = () => [DataDirectory.Flag, DataDirectory.WalFlag],
                    Effect = Effect.Reads,
                    Formats = Formats.Ignored,
                    Needs = Needs.Linux,
                    NeedsOnlyWith = () => DataDirectory.Flag,
                    Run = CheckAsync,
                },
                new CtlCommand(
                    "finish",
                    "Removes etcd's files from a data directory that KvStore has taken over; the member may run",
                    "--data-dir {dir}"
                )
                {
                    Example = "--data-dir /var/lib/etcd",
                    Flags = () => [DataDirectory.Flag, DataDirectory.WalFlag],
                    NeedsCluster = false,
                    Formats = Formats.Ignored,
                    Needs = Needs.Linux,
                    Run = FinishAsync,
                },
            },
        };

    private static async Task CheckAsync(Invocation call)
    {
        RefuseArguments(call);
        var problems = call.IsGiven(DataDirectory.Flag) ? CheckDirectory(call) : await CheckClusterAsync(call);
        if (problems.Count > 0)
            throw CtlException.Failure(GoText.Of("not ready for a takeover:\n  " + string.Join("\n  ", problems)));
    }

    private static Task FinishAsync(Invocation call)
    {
        RefuseArguments(call);
        Required.Check(call, DataDirectory.Flag);
        try
        {
            var files = new OsFileSystem();
            var etcd = DataDirectory.Options(call.Line);
            var bytes = TakeoverFiles.RemoveEtcdFiles(files, etcd);
            // The file `db` is now a short note instead of etcd's database. Like all files there, it must belong to the
            // member's user, not root.
            if (
                Environment.IsPrivilegedProcess
                && OperatingSystem.IsLinux()
                && FileOwner.Of(etcd.StoreDirectory) is { User: not 0 } owner
            )
                owner.Give(etcd.StoreDirectory + "/db");
            Say(call, $"removed etcd's files: {Size(bytes)}");
            return Task.CompletedTask;
        }
        catch (StorageException refused)
        {
            throw CtlException.Failure(GoText.Of(refused.Message));
        }
    }

    private static List<string> CheckDirectory(Invocation call)
    {
        var files = new OsFileSystem();
        var etcd = DataDirectory.Options(call.Line);
        if (ManagedDirectories.WarningFor(etcd.DataDirectory) is { } warning)
            Say(call, $"warning: {warning}");
        try
        {
            return TakeoverFiles.Find(files, etcd) switch
            {
                DirectoryOwner.Etcd => CheckSpace(call, etcd, Verify(call, files, etcd)),
                DirectoryOwner.TakenOver => throw CtlException.Failure(
                    GoText.Of($"KvStore has already taken over {etcd.DataDirectory}")
                ),
                _ => throw CtlException.Failure(GoText.Of($"{etcd.DataDirectory} is not a data directory of etcd")),
            };
        }
        catch (StorageException refused)
        {
            return [refused.Message];
        }
    }

    private static EtcdDirectory Verify(Invocation call, OsFileSystem files, NodeOptions etcd)
    {
        var read = 0L;
        return call.Progress.While(
            () => EtcdDirectory.Verify(files, etcd, call.Counting(bytes => Volatile.Write(ref read, bytes))),
            () => $"{Size(Volatile.Read(ref read))} checked"
        );
    }

    private static List<string> CheckSpace(Invocation call, NodeOptions etcd, EtcdDirectory directory)
    {
        var needed = EtcdDirectory.SpaceFor(directory.DatabaseBytes);
        var files = new OsFileSystem();
        var free = files.SpaceOf(etcd.StoreDirectory).FreeBytes;
        Say(
            call,
            $"member {directory.Identity.Member} of cluster {directory.Identity.Cluster}: cluster version {directory.Version}, "
                + $"database {Size(directory.DatabaseBytes)}, needs up to {Size(needed)}, has {Size(free)} free"
        );
        SayOrder(call, [.. directory.Members.Members.Select(static member => member.ToMessage())], leader: 0);
        if (directory.Members.Members.Count > 1)
            Say(
                call,
                "this order does not know the leader; if the check without --data-dir gives another one, follow that on all machines"
            );
        if (free < needed)
            return
            [
                $"the disk of {etcd.DataDirectory} has too little space; free {Size(needed - free)} more, or shrink the database with defrag",
            ];
        // The WAL may be on a separate disk.
        if (etcd.Wal.SegmentBytes - files.SpaceOf(etcd.WalDirectory).FreeBytes is > 0 and var missing)
            return [$"the disk of {etcd.WalDirectory} has too little space; free {Size(missing)} more"];
        Say(call, "this directory can be taken over");
        return [];
    }

    private static async Task<List<string>> CheckClusterAsync(Invocation call)
    {
        var cluster = await Examination.RunAsync(call, Doctor.IntervalDefault, Hashing.Never, call.Stopping);
        if (cluster.Members.Count == 0)
            throw NoList(cluster.Strays[0]);
        var problems = new List<string>();
        var leader = 0UL;
        foreach (var examined in cluster.Members)
        {
            var name = NameOf(examined.Member);
            if (WhyNotEtcd(cluster, examined) is { } obstacle)
            {
                problems.Add($"{name} {obstacle}");
                continue;
            }

            var status = examined.Reading!.Status!;
            leader = status.Leader == examined.Member.ID ? status.Leader : leader;
            Say(
                call,
                $"{name}: etcd {status.Version}, database {Size(status.DbSize)}, needs up to {Size(EtcdDirectory.SpaceFor(status.DbSize))} free"
            );
            problems.AddRange(Problems(status).Select(problem => $"{name}: {problem}"));
        }

        TakeoverPeerUrls.Warn(call, cluster);
        SayOrder(call, [.. cluster.Members.Select(static examined => examined.Member)], leader);
        if (problems.Count == 0)
            Say(
                call,
                "this cluster can be taken over; also run this command with --data-dir on each member, to check its files and its disk"
            );
        return problems;
    }

    private static Exception NoList(MemberReading endpoint)
    {
        if (endpoint.MembersFailure is GrpcException refused)
            return refused;
        var cause = endpoint.IsProxy ? "it is a proxy" : MemberReading.Words(endpoint.MembersFailure);
        return CtlException.Failure(GoText.Of($"{endpoint.Name.Text} does not list the members ({cause})"));
    }

    /// <summary>Null if the member runs etcd, and has given its status.</summary>
    private static string? WhyNotEtcd(ExaminedCluster cluster, ExaminedMember examined)
    {
        if (examined.OwnReading is { IsEtcd: false, Release: { } release })
            return $"already runs {release}";
        if (examined.OwnReading is { Status: not null })
            return null;
        var verdict = MemberVerdict.Of(cluster, examined);
        var cause = verdict.Find(Health.Unstarted) is null
            ? examined.OwnReading?.Error ?? verdict.Detail
            : "it has never started";
        return $"does not answer ({cause}); start it or remove it, because etcd needs all other members while the first ones wait";
    }

    private static IEnumerable<string> Problems(StatusResponse status)
    {
        if (
            !Version.TryParse(status.Version.Split('-')[0], out var version)
            || version < new Version(3, 5)
            || version >= new Version(3, 8)
        )
            yield return $"KvStore takes over etcd 3.5, 3.6 and 3.7, not {status.Version}";
        // Releases before 3.5.6 could save an index without its data, or lose a write in a defragmentation. Their files
        // do not show the release.
        else if (version < new Version(3, 5, 6))
            yield return $"members of etcd {status.Version} can have different data; upgrade to the latest 3.5, and compare them with \"endpoint hashkv\"";
        if (status.DowngradeInfo is { Enabled: true })
            yield return "a downgrade is under way; finish or cancel it";
        foreach (var error in status.Errors)
            yield return $"it reports \"{error.Trim()}\"; solve that first";
    }

    /// <summary>
    /// Prints the order in which to switch the members from etcd to KvStore. A minority that excludes the leader goes
    /// first. Then the remaining etcd members each have every committed entry, and need no snapshot from each other.
    /// </summary>
    /// <remarks>
    /// After SIGTERM, etcd waits up to 7 s for client streams, and a leader as long for a successor. That is harmless
    /// for the first of the remaining members, because the others still serve. Then etcd has no majority and nothing to
    /// finish, so the rest get SIGKILL.
    /// </remarks>
    private static void SayOrder(Invocation call, List<Member> members, ulong leader)
    {
        var voters = members
            .Where(static member => !member.IsLearner)
            .OrderBy(member => member.ID == leader)
            .ThenBy(NameOf, StringComparer.Ordinal)
            .ToList();
        var minority = (voters.Count - 1) / 2;
        (string When, IEnumerable<Member> Members)[] steps =
        [
            ("first", voters.Take(minority)),
            ("together", voters.Skip(minority)),
            ("last", members.Where(static member => member.IsLearner)),
        ];
        foreach (var (when, step) in steps.Where(static step => step.Members.Any()))
            Say(call, $"{when}: {string.Join(' ', step.Select(NameOf).Order(StringComparer.Ordinal))}");
        if (voters.Skip(minority).Select(NameOf).ToList() is [var head, _, ..] last)
            Say(
                call,
                $"stop order: {head} with SIGTERM; when it has ended, {string.Join(' ', last.Skip(1))} with SIGKILL"
            );
    }

    private static void RefuseArguments(Invocation call) =>
        call.RequireArguments(0, "this command takes no arguments; give a directory with --data-dir");

    private static string NameOf(Member member) => member.Name.Length > 0 ? member.Name : $"{member.ID:x}";

    private static string Size(long bytes) => GoNumbers.Size((ulong)bytes);

    private static void Say(Invocation call, string line) => call.Output.Write(GoText.Of(line + "\n"));
}
