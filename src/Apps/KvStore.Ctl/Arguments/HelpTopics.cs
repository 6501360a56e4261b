namespace KvStore.Ctl;

/// <summary>What the help says beyond the commands' own texts: their order by task, and examples.</summary>
internal static class HelpTopics
{
    /// <summary>One line for each command that etcdctl lacks.</summary>
    private static readonly string[] _examples =
    [
        "archive get file:///srv/archive /app/colour --rev 1200",
        "archive list file:///srv/archive",
        "archive log file:///srv/archive --prefix /app/",
        "archive restore file:///srv/archive --to-revision 1200 --to-snapshot restored.db",
        "archive revert file:///srv/archive --prefix /app/ --to-revision 1200 --dry-run",
        "archive verify file:///srv/archive",
        "bench kubernetes --nodes 100",
        "bench lease-keepalive --leases 1000",
        "bench list --limit 500",
        "bench mixed --read-percent 90",
        "bench put --clients 100 --total 100000",
        "bench range --consistency s",
        "bench txn --clients 100",
        "bench watch --watchers 1000",
        "bench watch-latency --rate 100",
        "cert client ada",
        "cert new-ca trust",
        "cert renew member1",
        "cluster add member4=10.0.0.4",
        "cluster create member1=10.0.0.1 member2=10.0.0.2 member3=10.0.0.3",
        "cluster remove member4",
        "console --edit",
        "doctor --hash",
        "export /app/ --output app.jsonl",
        "hashkv backup.db",
        "history /app/colour",
        "import app.jsonl --dest-prefix /copy/ --dry-run",
        "limit list -w table",
        "limit remove /app/",
        "limit set /app/ --keys 100000 --bytes 512MB",
        "member configure ETCD_LOG_LEVEL=debug",
        "member install member1.member",
        "member recover --dry-run",
        "member trust --data-dir /var/lib/kvstore",
        "member replace member3 https://10.0.0.4:2380 --name member4",
        "migrate --data-dir /var/lib/kvstore --target-version 3.7",
        "snapshot bump backup.db",
        "snapshot restore backup.db --data-dir restored",
        "snapshot status backup.db --verify",
        "takeover check --data-dir /var/lib/etcd",
        "takeover finish --data-dir /var/lib/etcd",
        "top /app/ --once",
    ];

    /// <summary>All commands of the first level, the everyday ones first.</summary>
    public static IReadOnlyList<(string Title, string[] Commands)> Tasks { get; } =
    [
        ("Keys", ["put", "get", "del", "watch", "txn", "history"]),
        ("Leases and locks", ["lease", "lock", "elect"]),
        ("Health", ["doctor", "top", "console", "endpoint", "alarm"]),
        ("Backups and copies", ["snapshot", "archive", "export", "import", "make-mirror"]),
        ("Members", ["cluster", "cert", "member", "move-leader"]),
        ("Users and tenants", ["auth", "user", "role", "limit"]),
        ("Maintenance", ["compaction", "defrag", "hashkv", "takeover", "migrate", "downgrade"]),
        ("Performance", ["bench", "check"]),
        ("This program", ["help", "options", "version", "completion"]),
    ];

    /// <summary>A whole command line, or null if the command has no example.</summary>
    public static string? ExampleOf(Command command)
    {
        if (command is not CtlCommand)
            return null;
        var start = Usage.PathOf(command) + " ";
        var lines = _examples.Select(static example => $"{ProgramName.Current} {example}");
        return lines.FirstOrDefault(line => line.StartsWith(start, StringComparison.Ordinal));
    }
}
