using System.Globalization;

namespace KvStore.Machines.Tests;

/// <summary>An object of Kubernetes: its key in the store, and the resource version of its creation.</summary>
internal readonly record struct StoredObject(string Key, long Created)
{
    /// <summary>
    /// The prefixes of objects that Kubernetes deletes itself: they expire, mirror a manifest, or are kubeadm's health
    /// check.
    /// </summary>
    private static readonly string[] _shortLived =
    [
        "/registry/jobs/",
        "/registry/events/",
        "/registry/masterleases/",
        "/registry/leases/",
        "/registry/pods/",
    ];

    /// <summary>Reads the node's own member, because an API server would answer from its cache.</summary>
    public static async Task<List<StoredObject>> ReadAsync(Node node)
    {
        var all = Parse(
            await node.ShellAsync(
                """
                kvctl get /registry/ --prefix --keys-only -w json | jq -r '.kvs[] | "\(.key | @base64d) \(.create_revision)"'
                """
            )
        );
        return
        [
            .. all.Where(stored => !_shortLived.Any(prefix => stored.Key.StartsWith(prefix, StringComparison.Ordinal))),
        ];
    }

    public static List<StoredObject> Parse(string lines) =>
        [
            .. lines
                .Split('\n', StringSplitOptions.RemoveEmptyEntries)
                .Select(line => line.Split(' '))
                .Select(words => new StoredObject(words[0], long.Parse(words[1], CultureInfo.InvariantCulture))),
        ];
}
