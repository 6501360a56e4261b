namespace KvStore.TestRunner;

/// <summary>A test project, which xunit.v3 makes a program.</summary>
/// <param name="Name">The project's name, which ends in <c>.Tests</c>.</param>
/// <param name="Program">The built program.</param>
internal sealed record TestProject(string Name, string Program)
{
    /// <summary>Those that take longest start first, so that none of them runs alone at the end.</summary>
    private static readonly string[] Longest =
    [
        "Interop",
        "Server",
        "Node",
        "Client",
        "Ctl",
        "Archive",
        "Api",
        "Proxy",
        "StateMachine",
        "Mvcc",
        "PeerTransport",
        "Wal",
        "Grpc",
        "Raft",
    ];

    public static TestProject[] Find(string folder, IReadOnlyCollection<string> names) =>
        [
            .. from path in Directory.EnumerateDirectories(folder, "*.Tests")
            let name = Path.GetFileName(path)
            where names.Count == 0 || names.Contains(name)
            let place = Array.FindIndex(Longest, word => name == $"KvStore.{word}.Tests")
            orderby place < 0 ? int.MaxValue : place, name
            select new TestProject(name, Path.Combine(path, "bin", "Release", "net11.0", name)),
        ];
}
