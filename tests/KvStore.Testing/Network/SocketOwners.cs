namespace KvStore.Testing;

/// <summary>Finds the process that has made a connection, in the kernel's tables of sockets.</summary>
public static class SocketOwners
{
    /// <summary>
    /// Returns the ID of the process, among those given, that owns a TCP socket with this local port; otherwise null.
    /// </summary>
    public static int? Find(int port, IEnumerable<int> processes)
    {
        string[] tables = ["/proc/net/tcp", "/proc/net/tcp6"];
        var ending = $":{port:X4}";
        var sockets = tables
            .Where(File.Exists)
            .SelectMany(File.ReadLines)
            .Where(line => line.Contains(ending, StringComparison.Ordinal))
            .Select(static line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries))
            .Where(fields => fields[1].EndsWith(ending, StringComparison.Ordinal))
            .Select(static fields => $"socket:[{fields[9]}]")
            .ToHashSet();
        return processes.Where(process => Owns(process, sockets)).Cast<int?>().FirstOrDefault();
    }

    private static bool Owns(int process, HashSet<string> sockets)
    {
        try
        {
            return Directory
                .EnumerateFileSystemEntries($"/proc/{process}/fd")
                .Any(descriptor => sockets.Contains(new FileInfo(descriptor).LinkTarget ?? ""));
        }
        catch (Exception ended) when (ended is IOException or UnauthorizedAccessException)
        {
            // The process has ended.
            return false;
        }
    }
}
