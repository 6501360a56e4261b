namespace KvStore.Testing;

/// <summary>
/// Makes system calls of one process hang on chosen files, as a dead disk or mount does, until they are released. Start
/// the process with <see cref="Environment"/>, which preloads a small library; building the library needs gcc or clang.
/// Thread-safe.
/// </summary>
public sealed class HangingDisk : IDisposable
{
    private const string Source = """
        #define _GNU_SOURCE
        #include <dlfcn.h>
        #include <errno.h>
        #include <fcntl.h>
        #include <stdio.h>
        #include <stdlib.h>
        #include <string.h>
        #include <sys/syscall.h>
        #include <unistd.h>

        static char folder[2048];
        __attribute__((constructor)) static void begin(void) { snprintf(folder, sizeof folder, "%s", getenv("KVSTORE_HANGING_DISK")); }

        /* The file of a kind of call has one line for each part of a path that hangs. */
        static int hangs(const char *order, int fd) {
            char parts[4096] = "", link[64], path[4096] = "", *rest;
            int file = open(order, O_RDONLY | O_CLOEXEC);
            if (file < 0) return 0;
            ssize_t length = read(file, parts, sizeof parts - 1);
            close(file);
            snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
            if (length <= 0 || readlink(link, path, sizeof path - 1) <= 0) return 0;
            for (char *part = strtok_r(parts, "\n", &rest); part; part = strtok_r(NULL, "\n", &rest))
                if (strstr(path, part)) return 1;
            return 0;
        }

        static void hold(const char *kind, int fd) {
            char order[2100], held[2100];
            int error = errno;
            snprintf(order, sizeof order, "%s/%s", folder, kind);
            if (hangs(order, fd)) {
                snprintf(held, sizeof held, "%s/held-%ld", folder, syscall(SYS_gettid));
                close(open(held, O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
                while (access(order, F_OK) == 0) usleep(50000);
                unlink(held);
            }
            errno = error;
        }

        int fsync(int fd) { hold("Sync", fd); return syscall(SYS_fsync, fd); }
        int fdatasync(int fd) { hold("Sync", fd); return syscall(SYS_fdatasync, fd); }
        ssize_t pread(int fd, void *to, size_t n, off_t at) { hold("Read", fd); return syscall(SYS_pread64, fd, to, n, at); }
        ssize_t pread64(int fd, void *to, size_t n, off64_t at) { return pread(fd, to, n, at); }
        ssize_t write(int fd, const void *from, size_t n) { hold("Write", fd); return syscall(SYS_write, fd, from, n); }
        ssize_t pwrite(int fd, const void *from, size_t n, off_t at) { hold("Write", fd); return syscall(SYS_pwrite64, fd, from, n, at); }
        ssize_t pwrite64(int fd, const void *from, size_t n, off64_t at) { return pwrite(fd, from, n, at); }

        /* A program that is not compiled natively looks up its syncs in libc itself, which would bypass this library. */
        void *dlsym(void *library, const char *name) {
            static const char *versions[] = { "GLIBC_2.34", "GLIBC_2.17", "GLIBC_2.2.5" };
            void *(*find)(void *, const char *) = NULL;
            if (strcmp(name, "fsync") == 0) return fsync;
            if (strcmp(name, "fdatasync") == 0) return fdatasync;
            for (int i = 0; i < 3 && !find; i++) find = dlvsym(RTLD_NEXT, "dlsym", versions[i]);
            return find(library, name);
        }
        """;

    private static readonly Lazy<Task<byte[]>> _library = new(static () => CompileAsync(Source));

    private readonly TestFolder _folder = new();

    private HangingDisk() { }

    /// <summary>
    /// The environment variables that make a process preload the library which blocks its disk calls.
    /// </summary>
    public IReadOnlyDictionary<string, string> Environment =>
        new Dictionary<string, string>
        {
            ["LD_PRELOAD"] = _folder.Combine("hang.so"),
            ["KVSTORE_HANGING_DISK"] = _folder.Path,
        };

    /// <summary>The number of threads that hang now.</summary>
    public int HeldThreads => Directory.EnumerateFiles(_folder.Path, "held-*").Count();

    public static async Task<HangingDisk> CreateAsync()
    {
        var library = await _library.Value.ConfigureAwait(false);
        var disk = new HangingDisk();
        await File.WriteAllBytesAsync(disk._folder.Combine("hang.so"), library).ConfigureAwait(false);
        return disk;
    }

    /// <summary>
    /// Replaces a file with a named pipe, so that opening it hangs in any process. Calls that hang already keep hanging
    /// if the pipe is replaced with a file again.
    /// </summary>
    public static async Task HangOpeningAsync(string path)
    {
        await RunAsync("mkfifo", path + ".pipe").ConfigureAwait(false);
        File.Move(path + ".pipe", path, overwrite: true);
    }

    /// <summary>Makes calls of this kind hang on every file whose path contains one of the given strings.</summary>
    public void Hang(DiskCall call, params string[] pathParts) =>
        File.WriteAllLines(_folder.Combine(call.ToString()), pathParts);

    public void HangLog() => Hang(DiskCall.Sync, ".wal");

    /// <summary>Makes reads of the store's files hang. Key-value pairs in the store's memory stay readable.</summary>
    public void HangStore() => Hang(DiskCall.Read, ".sst", ".blob");

    public Task UntilHeldAsync(int threads = 1) =>
        Until.TrueAsync(() => HeldThreads >= threads, Timeouts.Usual, interval: TimeSpan.FromMilliseconds(10));

    public void Release()
    {
        foreach (var call in Enum.GetNames<DiskCall>())
            File.Delete(_folder.Combine(call));
    }

    public void Dispose() => _folder.Dispose();

    /// <summary>Compiles C code to a library that a process can preload.</summary>
    public static async Task<byte[]> CompileAsync(string code)
    {
        using var folder = new TestFolder();
        var source = folder.Combine("hang.c");
        var library = folder.Combine("hang.so");
        await File.WriteAllTextAsync(source, code).ConfigureAwait(false);
        await RunAsync(
                "sh",
                "-c",
                """exec "$(command -v gcc || echo clang)" -shared -fPIC -o "$0" "$1" -ldl""",
                library,
                source
            )
            .ConfigureAwait(false);
        return await File.ReadAllBytesAsync(library).ConfigureAwait(false);
    }

    private static async Task RunAsync(string program, params string[] arguments)
    {
        var result = await ChildProcess.RunAsync(program, arguments).ConfigureAwait(false);
        if (result.ExitCode != 0)
            throw new InvalidOperationException(
                $"{program} {string.Join(' ', arguments)}: exit code {result.ExitCode}: {result.Errors}"
            );
    }
}

public enum DiskCall
{
    /// <summary>fsync and fdatasync.</summary>
    Sync,

    /// <summary>pread.</summary>
    Read,

    /// <summary>write and pwrite.</summary>
    Write,
}
