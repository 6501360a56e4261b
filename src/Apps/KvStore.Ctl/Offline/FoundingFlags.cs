using KvStore.Grpc;
using KvStore.Node;

namespace KvStore.Ctl;

/// <summary>The flags that describe the cluster of a restored member, with etcd's rules and texts.</summary>
internal static class FoundingFlags
{
    public static Flag<string> InitialAdvertisePeerUrls =>
        Flag.Text(
            "--initial-advertise-peer-urls",
            "http://localhost:2380",
            "List of this member's peer URLs to advertise to the rest of the cluster"
        );
    public static Flag<string> InitialCluster =>
        Flag.Text(
            "--initial-cluster",
            "default=http://localhost:2380",
            "Initial cluster configuration for restore bootstrap"
        );
    private static Flag<string> InitialClusterToken =>
        Flag.Text(
            "--initial-cluster-token",
            "etcd-cluster",
            "Initial cluster token for the etcd cluster during restore bootstrap"
        );
    public static Flag<string> Name => Flag.Text("--name", "default", "Human-readable name for this member");
    public static Flag<string> ReadReplicas =>
        Flag.Text(
            "--read-replicas",
            "",
            "Further members that have no vote, written as in --initial-cluster (KvStore only)"
        );

    public static IReadOnlyList<Flag> All =>
        [InitialAdvertisePeerUrls, InitialCluster, InitialClusterToken, Name, ReadReplicas];

    /// <summary>
    /// Builds the bootstrap plan from the flags. If this member's peer URL is a host name in one flag and an IP address
    /// in another, waits for DNS.
    /// </summary>
    public static async Task<BootstrapPlan> PlanAsync(
        RestoreTarget flags,
        TimeProvider time,
        CancellationToken stopping
    )
    {
        var self = flags[Name];
        var cluster = MembersIn(flags[InitialCluster], self);
        var replicas = ReplicasIn(flags[ReadReplicas], self);
        AddReplicas(cluster, replicas);
        if (!cluster.TryGetValue(self, out var own))
            throw CtlException.Failure(
                $"couldn't find local name {GoText.Quote(self)} in the initial cluster configuration"
                    + (replicas.Count > 0 ? " or in --read-replicas" : "")
                    + (flags.HasEnvironmentFile ? "; if it is a read replica, give all members --read-replicas" : "")
            );
        List<string> advertised =
        [
            .. Flag.Split(flags[InitialAdvertisePeerUrls]).Select(url => PeerUrl(url, isOwn: true)),
        ];
        var isAdvertised = await SameMember.IsAtAsync(
            [.. own.Select(GoText.ToUnicode)],
            [.. advertised.Select(GoText.ToUnicode)],
            SameMember.Patience,
            onUnresolved: null,
            stopping
        );
        if (!isAdvertised)
            CheckAdvertised(
                replicas.ContainsKey(self) ? "--read-replicas" : "--initial-cluster",
                self,
                own,
                advertised
            );
        CheckReplicaUrls(cluster, replicas);
        CheckDistinct(cluster);
        if (!replicas.ContainsKey(self))
            flags.WarnIfReadReplica();
        var plan = BootstrapPlan.Found(
            [
                .. cluster.Select(entry =>
                    (GoText.ToUnicode(entry.Key), (IReadOnlyList<string>)[.. entry.Value.Select(GoText.ToUnicode)])
                ),
            ],
            GoText.ToUnicode(flags[InitialClusterToken]),
            GoText.ToUnicode(self),
            replicas.Keys.Select(GoText.ToUnicode).ToHashSet(StringComparer.Ordinal)
        );
        return plan with { TermMin = RestoreClock.TermAt(time.GetUtcNow()) };
    }

    /// <summary>Reads and checks the lists of --initial-cluster and --read-replicas, for all members at once.</summary>
    public static List<RestoredMember> MembersOf(string voters, string readReplicas)
    {
        var cluster = MembersIn(voters, self: null);
        var replicas = ReplicasIn(readReplicas, self: null);
        AddReplicas(cluster, replicas);
        if (cluster.Count == 0 || cluster.ContainsKey(""))
            throw CtlException.BadArguments("--initial-cluster needs the members, each as NAME=URL");
        CheckReplicaUrls(cluster, replicas);
        CheckDistinct(cluster);
        return
        [
            .. cluster.Select(entry => new RestoredMember(
                GoText.ToUnicode(entry.Key),
                entry.Value.ConvertAll(GoText.ToUnicode),
                IsReadReplica: replicas.ContainsKey(entry.Key)
            )),
        ];
    }

    /// <summary>Reads a list of NAME=URL, in which a name may have several URLs.</summary>
    private static SortedDictionary<string, List<string>> MembersIn(string list, string? self)
    {
        var members = new SortedDictionary<string, List<string>>(StringComparer.Ordinal);
        foreach (var entry in Flag.Split(list))
        {
            var parts = entry.Split('=', 2);
            var name = parts[0];
            var url = parts.Length > 1 ? parts[1] : "";
            if (!members.TryGetValue(name, out var urls))
            {
                urls = [];
                members.Add(name, urls);
            }

            urls.Add(PeerUrl(url, isOwn: name == self));
        }

        return members;
    }

    /// <summary>Reads --read-replicas. Its errors name the flag, unlike etcd's errors for --initial-cluster.</summary>
    private static SortedDictionary<string, List<string>> ReplicasIn(string list, string? self)
    {
        if (Flag.Split(list).FirstOrDefault(static entry => entry.Split('=', 2) is not [[_, ..], _]) is { } unnamed)
            throw CtlException.Failure($"--read-replicas: {GoText.Quote(unnamed)} is not NAME=URL");
        try
        {
            return MembersIn(list, self);
        }
        catch (CtlException invalid)
        {
            throw new CtlException(invalid.Code, $"--read-replicas: {invalid.Message}");
        }
    }

    private static void AddReplicas(
        SortedDictionary<string, List<string>> voters,
        SortedDictionary<string, List<string>> replicas
    )
    {
        if (voters.Count == 0 && replicas.Count > 0)
            throw CtlException.BadArguments("--initial-cluster needs at least one voting member");
        foreach (var (name, urls) in replicas)
        {
            if (!voters.TryAdd(name, urls))
                throw CtlException.BadArguments(
                    $"{GoText.Quote(name)} is in both --initial-cluster and --read-replicas; only voters belong in --initial-cluster"
                );
        }
    }

    private static void CheckAdvertised(string flag, string self, List<string> own, List<string> advertised)
    {
        own.Sort(StringComparer.Ordinal);
        advertised.Sort(StringComparer.Ordinal);
        var missing = own.Except(advertised).Select(url => $"{self}={url}").ToList();
        if (missing.Count > 0)
        {
            throw CtlException.Failure(
                $"{flag} has {string.Join(',', missing)} but missing from --initial-advertise-peer-urls={string.Join(',', advertised)} ({Unequal(advertised, own)})"
            );
        }

        if (advertised.Find(url => !own.Contains(url)) is { } extra)
        {
            throw CtlException.Failure(
                $"--initial-advertise-peer-urls has {extra} but missing from {flag}={string.Join(',', advertised.Select(url => $"{self}={url}"))}"
            );
        }
    }

    /// <summary>Describes the first difference of two URL lists, in etcd's words.</summary>
    private static string Unequal(List<string> advertised, List<string> own)
    {
        string Quoted(List<string> urls) => $"[{string.Join(' ', urls.Select(GoText.Quote))}]";
        if (advertised.Count != own.Count)
            return $"len({Quoted(advertised)}) != len({Quoted(own)})";
        var (first, second) = advertised.Zip(own).First(pair => pair.First != pair.Second);
        return $"resolved urls: {GoText.Quote(first)} != {GoText.Quote(second)}";
    }

    private static void CheckReplicaUrls(
        SortedDictionary<string, List<string>> cluster,
        SortedDictionary<string, List<string>> replicas
    )
    {
        var all = cluster.Values.SelectMany(static urls => urls).ToList();
        var ofReplicas = replicas.Values.SelectMany(static urls => urls);
        if (ofReplicas.FirstOrDefault(url => all.IndexOf(url) != all.LastIndexOf(url)) is { } shared)
            throw CtlException.Failure($"--read-replicas has the duplicate url {shared}; each member needs its own");
    }

    private static void CheckDistinct(SortedDictionary<string, List<string>> cluster)
    {
        var seen = new HashSet<string>(StringComparer.Ordinal);
        if (cluster.Values.SelectMany(urls => urls).All(seen.Add))
            return;
        var all = cluster.SelectMany(entry => entry.Value.Select(url => $"{entry.Key}={url}"));
        throw CtlException.Failure($"initial cluster {string.Join(',', all)} has duplicate url");
    }

    /// <summary>
    /// Normalizes a peer URL to the form that etcd stores. Throws for a URL that other members could not connect to,
    /// unless it is the restored member's own URL.
    /// </summary>
    public static string PeerUrl(string text, bool isOwn = false)
    {
        var given = MemberUrl.WithoutSlash(GoText.ToUnicode(text));
        var isRead = isOwn
            ? MemberUrl.TryReadOwn(given, out var url, out var problem)
            : MemberUrl.TryRead(given, out url, out problem);
        return isRead ? GoText.Of(url!.Text) : throw CtlException.Failure(GoText.Of(problem!));
    }
}
