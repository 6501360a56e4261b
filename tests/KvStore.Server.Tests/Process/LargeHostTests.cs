using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Looks at the threads of a real member that believes its host to have many processors.</summary>
[Trait("Tier", "e2e")]
public sealed class LargeHostTests : IDisposable
{
    public const int ProcessorsMax = 8;

    /// <summary>
    /// A library that reports 64 processors. DOTNET_PROCESSOR_COUNT alone would not do, because the garbage collector
    /// makes no more heaps than the system reports processors.
    /// </summary>
    private const string ManyProcessors = """
        #define _GNU_SOURCE
        #include <dlfcn.h>
        #include <sched.h>
        #include <stdio.h>
        #include <string.h>
        #include <unistd.h>

        enum { PROCESSORS = 64 };
        long __sysconf(int name);

        long sysconf(int name) {
            return name == _SC_NPROCESSORS_ONLN || name == _SC_NPROCESSORS_CONF ? PROCESSORS : __sysconf(name);
        }

        int sched_getaffinity(pid_t process, size_t size, cpu_set_t *set) {
            CPU_ZERO_S(size, set);
            for (int i = 0; i < PROCESSORS; i++) CPU_SET_S(i, size, set);
            return 0;
        }

        FILE *fopen64(const char *path, const char *mode) {
            static char possible[] = "0-63\n";
            if (strcmp(path, "/sys/devices/system/cpu/possible") == 0) return fmemopen(possible, strlen(possible), "r");
            FILE *(*next)(const char *, const char *) = dlsym(RTLD_NEXT, "fopen64");
            return next(path, mode);
        }

        FILE *fopen(const char *path, const char *mode) { return fopen64(path, mode); }
        """;

    private const string CollectorThread = ".NET Server GC";

    private readonly TestFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData(3, 3)]
    [InlineData(64, ProcessorsMax)]
    public async Task HeapsAndCounts_FollowTheProcessors_UpToTheCap(int available, int expected)
    {
        using var cluster = await StartAsync(available, []);

        AssertSizedFor(cluster.Members[0], expected);
    }

    [Fact]
    public async Task Cap_ThatTheOperatorRaises_HoldsForHeapsAndCounts()
    {
        using var cluster = await StartAsync(available: 64, new() { ["DOTNET_GCMaxHeapCount"] = "10" });

        AssertSizedFor(cluster.Members[0], 0x10);
    }

    [Fact]
    public async Task CollectorThreads_MayRunOnEveryProcessor()
    {
        using var cluster = await StartAsync(available: 64, []);
        var member = cluster.Members[0];

        var affinities = ThreadsOf(member, CollectorThread).Select(AffinityOf).Distinct();

        affinities.Should().Equal(AffinityOf($"/proc/{member.Process.Id}"));
    }

    /// <summary>Above 32 processors, the runtime's thread pool lets a flood of reads starve all calls.</summary>
    [Theory]
    [InlineData(
        "ready to serve client requests",
        "--listen-peer-urls=http://127.0.0.1:0",
        "--listen-client-urls=unix://c:0",
        "--advertise-client-urls=unix://c:0"
    )]
    [InlineData("started gRPC proxy", "grpc-proxy", "start", "--listen-addr=127.0.0.1:0", "--endpoints=unix://c:0")]
    public async Task MemberOrProxy_OnALargeHost_RunsWith32Processors_UnderItsOwnName(
        string ready,
        params string[] words
    )
    {
        File.CreateSymbolicLink(_folder.Combine("etcd"), Checkout.Server);
        string[] shell = ["-c", "cd \"$0\" && DOTNET_PROCESSOR_COUNT=64 exec ./etcd \"$@\"", _folder.Path, .. words];
        using var program = new ServerProcess("sh", "large", 0, 0, shell);

        program.Start();
        await program.UntilLoggedAsync(ready);

        var process = $"/proc/{program.Process.Id}";
        File.ReadAllText($"{process}/environ").Split('\0').Should().Contain("DOTNET_PROCESSOR_COUNT=32");
        File.ReadAllText($"{process}/cmdline").Split('\0').Should().Equal(["./etcd", .. words, ""]);
        NameOf(process).Should().Be("etcd");
    }

    private async Task<ProcessCluster> StartAsync(int available, Dictionary<string, string> environment)
    {
        var library = _folder.Combine("processors.so");
        await File.WriteAllBytesAsync(library, await HangingDisk.CompileAsync(ManyProcessors));
        environment["LD_PRELOAD"] = library;
        environment["DOTNET_PROCESSOR_COUNT"] = $"{available}";
        return await ProcessCluster.StartAsync(new() { Members = 1, Environment = environment });
    }

    private static void AssertSizedFor(ServerProcess member, int processors)
    {
        ThreadsOf(member, CollectorThread).Should().HaveCount(processors, "each heap has one thread");
        member.Process.Errors.Should().Contain($"\"processors\":{processors}}}");
    }

    /// <summary>The folders in /proc of the member's threads with this name.</summary>
    private static string[] ThreadsOf(ServerProcess member, string name) =>
        [.. Directory.GetDirectories($"/proc/{member.Process.Id}/task").Where(thread => NameOf(thread) == name)];

    private static string? NameOf(string thread)
    {
        try
        {
            return File.ReadAllText($"{thread}/comm").TrimEnd();
        }
        catch (IOException)
        {
            // The thread has ended.
            return null;
        }
    }

    private static string AffinityOf(string thread) =>
        File.ReadLines($"{thread}/status")
            .Single(static line => line.StartsWith("Cpus_allowed_list:", StringComparison.Ordinal));
}
