using KvStore.Client;
using KvStore.Protocol.Archives;

namespace KvStore.Archive.Tests;

internal static class Until
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(100);

    public static async Task TrueAsync(string what, Func<Task<bool>> condition)
    {
        using var poll = new PeriodicTimer(TimeSpan.FromMilliseconds(50));
        for (var started = TimeProvider.System.GetTimestamp(); !await condition(); await poll.WaitForNextTickAsync())
            TimeProvider.System.GetElapsedTime(started).Should().BeLessThan(Patience, what);
    }

    /// <summary>Waits until the member that the client talks to has archived all that it has applied.</summary>
    public static async Task<ArchiveStatus> ArchivedAsync(KvClient client)
    {
        ArchiveStatus? archive = null;
        await TrueAsync("everything is archived", async () =>
        {
            var status = await client.Maintenance.StatusAsync();
            return (archive = status.Archive) is { IsWriter: true, Problem: "", LagMs: 0 }
                && archive.Revision == status.Header.Revision;
        });
        return archive!;
    }
}
