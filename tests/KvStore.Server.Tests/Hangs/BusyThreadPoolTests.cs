using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Members keep their leader while their thread pools have no time for the network.</summary>
[Collection(nameof(WholeMachine))]
[Trait("Tier", "e2e")]
public sealed class BusyThreadPoolTests
{
    /// <summary>While the file $BUSY_FILE exists, this library holds each pool thread that reads a socket.</summary>
    private const string Source = """
        #define _GNU_SOURCE
        #include <stdlib.h>
        #include <string.h>
        #include <sys/prctl.h>
        #include <sys/socket.h>
        #include <sys/syscall.h>
        #include <unistd.h>

        static void hold(void) {
            char thread[16] = "";
            prctl(PR_GET_NAME, thread);
            int is_pool_thread = strcmp(thread, ".NET TP Worker") == 0;
            while (is_pool_thread && access(getenv("BUSY_FILE"), F_OK) == 0) usleep(50000);
        }

        ssize_t recv(int fd, void *to, size_t length, int flags) {
            hold();
            return syscall(SYS_recvfrom, fd, to, length, flags, NULL, NULL);
        }

        ssize_t recvmsg(int fd, struct msghdr *message, int flags) {
            hold();
            return syscall(SYS_recvmsg, fd, message, flags);
        }
        """;

    /// <summary>A leader that hears nobody steps down within two election timeouts.</summary>
    private static readonly TimeSpan _busyTime = TimeSpan.FromSeconds(11);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Heartbeats_WhileCallsWaitForThePool_KeepTheLeader(bool hasTls)
    {
        // With the default timeout, a stall of the test's machine would cause an election, too.
        var options = new ProcessClusterOptions { HasTls = hasTls, Flags = static _ => ["--election-timeout=5000"] };
        using var cluster = await ProcessCluster.MakeAsync(options);
        var busyFile = cluster.Folder("busy");
        var library = cluster.Folder("busy.so");
        await File.WriteAllBytesAsync(library, await HangingDisk.CompileAsync(Source));
        var environment = new Dictionary<string, string> { ["LD_PRELOAD"] = library, ["BUSY_FILE"] = busyFile };
        await cluster.StartMembersAsync([.. cluster.Members.Select(member => member.In(environment))]);
        // A linearizable read at each member proves that the connections for heartbeats are open.
        await cluster.AssertAgreeAsync();
        var (leader, term) = await cluster.UntilSoundAsync();

        await File.WriteAllTextAsync(busyFile, "");
        var put = cluster.ChannelOf(leader).PutAsync("key", "value");
        await Assert.ThrowsAsync<TimeoutException>(() => put.WaitAsync(_busyTime));
        File.Delete(busyFile);
        await put;

        var (_, termAfter) = await cluster.UntilSoundAsync();
        termAfter.Should().Be(term);
    }
}
