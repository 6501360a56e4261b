using KvStore.Client;
using KvStore.Protocol.Archives;
using KvStore.Testing;

namespace KvStore.Archive.Tests;

internal static class UntilArchived
{
    extension(Until)
    {
        /// <summary>Waits until the member that the client talks to has archived all that it has applied.</summary>
        public static async Task<ArchiveStatus> ArchivedAsync(KvClient client)
        {
            ArchiveStatus? archive = null;
            await Until.TrueAsync("everything is archived", async () =>
            {
                var status = await client.Maintenance.StatusAsync();
                archive = status.Archive;
                return archive is { IsWriter: true, Problem: "", LagMs: 0 }
                    && archive.Revision == status.Header.Revision;
            });
            return archive!;
        }
    }
}
