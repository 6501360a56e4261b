using System.Globalization;

namespace KvStore.Testing;

/// <summary>
/// Lists the calls that a process makes on the files below a directory, and makes a chosen one fail once. Start the
/// process with <see cref="Environment"/>, which preloads a small library. One process at a time.
/// </summary>
/// <remarks>
/// The library does not see the calls that the C library makes within itself. Among RocksDB's files, that leaves out
/// only the buffered writes to its LOG, whose errors it ignores.
/// </remarks>
public sealed class FailingDisk : IDisposable
{
    private const string Source = """
        #define _GNU_SOURCE
        #include <dirent.h>
        #include <dlfcn.h>
        #include <errno.h>
        #include <fcntl.h>
        #include <stdio.h>
        #include <stdlib.h>
        #include <string.h>
        #include <sys/syscall.h>
        #include <unistd.h>

        static char root[2048], order[2048], calls[2048], wanted[4200];
        static int failure, countdown;

        /* The order is one line: the error, the call's ordinal, its function and its file. */
        __attribute__((constructor)) static void begin(void) {
            snprintf(root, sizeof root, "%s", getenv("KVSTORE_FAILING_DATA_DIR"));
            snprintf(order, sizeof order, "%s/order", getenv("KVSTORE_FAILING_DISK_DIR"));
            snprintf(calls, sizeof calls, "%s/calls", getenv("KVSTORE_FAILING_DISK_DIR"));
            FILE *file = fopen(order, "r");
            if (!file) return;
            if (fscanf(file, "%d %d %4199[^\n]", &failure, &countdown, wanted) != 3) abort();
            fclose(file);
        }

        /* The path of a descriptor, or of a name, which may lead through a descriptor in /proc. */
        static void resolve(int fd, const char *name, char *path) {
            char link[64];
            int used = 0;
            if (name && sscanf(name, "/proc/self/fd/%d%n", &fd, &used) == 1) name += used;
            else if (name && *name) fd = -1;
            snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
            long length = fd < 0 ? 0 : syscall(SYS_readlinkat, AT_FDCWD, link, path, 2047);
            snprintf(path + (length < 0 ? 0 : length), 2048, "%s", name ? name : "");
        }

        /* Files get new numbers at each start, so a number and the rest of its word become '#'. */
        static void append_without_numbers(char *line, const char *name) {
            for (line += strlen(line); *name; ) {
                int is_number = *name >= '0' && *name <= '9';
                *line++ = is_number ? '#' : *name;
                name += is_number ? strspn(name, "0123456789abcdef") : 1;
            }
            *line = 0;
        }

        /* Lists the call. Returns true, and sets errno, if it must fail. Whoever removes the order carries it out. */
        static int fails(const char *function, int fd, const char *name) {
            char path[4096], line[4200];
            int error = errno, is_chosen = 0;
            size_t length = strlen(root);
            resolve(fd, name, path);
            if (length > 0 && strncmp(path, root, length) == 0 && (path[length] == '/' || path[length] == 0)) {
                snprintf(line, sizeof line, "%s .", function);
                append_without_numbers(line, path + length);
                is_chosen = strcmp(line, wanted) == 0 && __sync_sub_and_fetch(&countdown, 1) == 0
                    && syscall(SYS_unlinkat, AT_FDCWD, order, 0) == 0;
                int list = syscall(SYS_openat, AT_FDCWD, calls, O_WRONLY | O_APPEND | O_CLOEXEC);
                strcat(line, "\n");
                syscall(SYS_write, list, line, strlen(line));
                syscall(SYS_close, list);
            }
            errno = is_chosen ? failure : error;
            return is_chosen;
        }

        static void *find(void *library, const char *name) {
            static const char *versions[] = { "GLIBC_2.34", "GLIBC_2.17", "GLIBC_2.2.5" };
            void *(*lookup)(void *, const char *) = NULL;
            for (int i = 0; i < 3 && !lookup; i++) lookup = dlvsym(RTLD_NEXT, "dlsym", versions[i]);
            return lookup(library, name);
        }

        /* Each row has a symbol, its function, the descriptor or name of its file, and its result after an error. */
        #define NAME(argument) -1, (const char *)argument
        #define FD(argument) (int)argument, NULL
        #define CALLS(X) \
            X(open, open, NAME(a), -1) X(open64, open, NAME(a), -1) X(fopen, open, NAME(a), 0) \
            X(fopen64, open, NAME(a), 0) X(fdopen, fdopen, FD(a), 0) X(opendir, opendir, NAME(a), 0) \
            X(stat, stat, NAME(a), -1) X(stat64, stat, NAME(a), -1) X(__xstat64, stat, NAME(b), -1) \
            X(lstat, stat, NAME(a), -1) X(lstat64, stat, NAME(a), -1) X(__lxstat64, stat, NAME(b), -1) \
            X(fstat, stat, FD(a), -1) X(fstat64, stat, FD(a), -1) X(__fxstat64, stat, FD(b), -1) \
            X(statx, stat, AT(a, b), -1) X(access, access, NAME(a), -1) X(readlink, readlink, NAME(a), -1) \
            X(realpath, realpath, NAME(a), 0) X(__realpath_chk, realpath, NAME(a), 0) \
            X(statvfs, statfs, NAME(a), -1) X(statfs64, statfs, NAME(a), -1) X(fstatfs, statfs, FD(a), -1) \
            X(fstatfs64, statfs, FD(a), -1) X(read, read, FD(a), -1) X(pread, read, FD(a), -1) \
            X(pread64, read, FD(a), -1) X(preadv64, read, FD(a), -1) X(readahead, readahead, FD(a), -1) \
            X(fread, read, FD(fileno((FILE *)d)), 0) X(fread_unlocked, read, FD(fileno((FILE *)d)), 0) \
            X(write, write, FD(a), -1) X(pwrite, write, FD(a), -1) X(pwrite64, write, FD(a), -1) \
            X(pwritev64, write, FD(a), -1) X(lseek, seek, FD(a), -1) X(lseek64, seek, FD(a), -1) \
            X(fsync, sync, FD(a), -1) X(fdatasync, sync, FD(a), -1) X(sync_file_range, sync, FD(a), -1) \
            X(ftruncate, truncate, FD(a), -1) X(ftruncate64, truncate, FD(a), -1) \
            X(fallocate, allocate, FD(a), -1) X(fallocate64, allocate, FD(a), -1) \
            X(posix_fallocate, allocate, FD(a), errno) X(posix_fadvise, advise, FD(a), errno) \
            X(posix_fadvise64, advise, FD(a), errno) X(flock, lock, FD(a), -1) X(fcntl, control, FD(a), -1) \
            X(rename, rename, NAME(a), -1) X(link, link, NAME(a), -1) X(unlink, unlink, NAME(a), -1) \
            X(mkdir, mkdir, NAME(a), -1) X(rmdir, rmdir, NAME(a), -1) X(chmod, chmod, NAME(a), -1) \
            X(fchmod, chmod, FD(a), -1) X(close, close, FD(a), close_but_fail(a))
        #define AT(descriptor, name) (int)descriptor, (const char *)name

        /* Linux releases the descriptor, even if close fails. */
        static long close_but_fail(int fd) { syscall(SYS_close, fd); errno = failure; return -1; }

        /* All arguments are numbers or pointers, which are passed in registers, so one signature fits each function. */
        typedef long call(long a, long b, long c, long d, long e, long f);
        #define WRAP(symbol, function, file, failed) \
            call wrap_##symbol __asm__(#symbol); \
            long wrap_##symbol(long a, long b, long c, long d, long e, long f) { \
                static call *real; \
                if (!real) real = find(RTLD_NEXT, #symbol); \
                return fails(#function, file) ? failed : real(a, b, c, d, e, f); \
            }
        CALLS(WRAP)

        /* Only the first and the last call of a listing ask the kernel. The others read a buffer, and cannot fail. */
        struct dirent64 *readdir64(DIR *list) {
            static struct dirent64 *(*real)(DIR *);
            if (!real) real = find(RTLD_NEXT, "readdir64");
            if (telldir(list) == 0 && fails("readdir", FD(dirfd(list)))) return NULL;
            struct dirent64 *entry = real(list);
            if (!entry) fails("readdir", FD(dirfd(list)));
            return entry;
        }
        struct dirent *readdir(DIR *list) { return (struct dirent *)readdir64(list); }

        /* A program that is not compiled natively looks up some functions in libc itself. */
        #define MATCH(symbol, function, file, failed) if (strcmp(name, #symbol) == 0) return wrap_##symbol;
        void *dlsym(void *library, const char *name) {
            CALLS(MATCH)
            return find(library, name);
        }
        """;

    private static readonly Lazy<Task<byte[]>> _library = new(static () => HangingDisk.CompileAsync(Source));

    private readonly TestFolder _folder = new();
    private readonly string _dataDirectory;

    private FailingDisk(string dataDirectory) => _dataDirectory = dataDirectory;

    public IReadOnlyDictionary<string, string> Environment =>
        new Dictionary<string, string>
        {
            ["LD_PRELOAD"] = _folder.Combine("fail.so"),
            ["KVSTORE_FAILING_DISK_DIR"] = _folder.Path,
            ["KVSTORE_FAILING_DATA_DIR"] = _dataDirectory,
        };

    private string OrderFile => _folder.Combine("order");

    private string CallsFile => _folder.Combine("calls");

    public static async Task<FailingDisk> CreateAsync(string dataDirectory)
    {
        var library = await _library.Value.ConfigureAwait(false);
        var disk = new FailingDisk(dataDirectory);
        await File.WriteAllBytesAsync(disk._folder.Combine("fail.so"), library).ConfigureAwait(false);
        return disk;
    }

    public void BeginListing() => File.WriteAllText(CallsFile, "");

    /// <summary>Returns the calls since <see cref="BeginListing"/>, sorted by file and function.</summary>
    public IReadOnlyList<FileCall> EndListing()
    {
        var lines = File.ReadAllLines(CallsFile);
        File.Delete(CallsFile);
        return
        [
            .. lines
                .CountBy(static line => line)
                .SelectMany(static same => CallsOf(same.Key, count: same.Value))
                .OrderBy(static call => call.File, StringComparer.Ordinal)
                .ThenBy(static call => call.Function, StringComparer.Ordinal),
        ];
    }

    /// <summary>Makes this call fail in the next process that starts.</summary>
    public void Fail(FileCall call, DiskError error) =>
        File.WriteAllText(
            OrderFile,
            string.Create(CultureInfo.InvariantCulture, $"{(int)error} {call.Ordinal} {call.Function} {call.File}\n")
        );

    /// <summary>Withdraws the order of <see cref="Fail"/>. Returns false if the call has already failed.</summary>
    public bool TryWithdraw()
    {
        try
        {
            File.Move(OrderFile, OrderFile + ".withdrawn", overwrite: true);
            return true;
        }
        catch (FileNotFoundException)
        {
            return false;
        }
    }

    public void Dispose() => _folder.Dispose();

    private static IEnumerable<FileCall> CallsOf(string line, int count)
    {
        var words = line.Split(' ', 2);
        return Enumerable.Range(1, count).Select(ordinal => new FileCall(words[0], words[1], ordinal));
    }
}

/// <summary>
/// One call of a process. It is not identified by its position among all calls, because threads race.
/// </summary>
/// <param name="Function">Such as "open" or "stat". Variants of a function share its name.</param>
/// <param name="File">A path such as "./member/snap/db-#/#.sst", with '#' in place of each number.</param>
/// <param name="Ordinal">Counts the calls of this function on such files, from 1.</param>
public sealed record FileCall(string Function, string File, int Ordinal)
{
    public override string ToString() => $"{Function} {Ordinal} of {File}";
}

/// <summary>Linux's error numbers.</summary>
public enum DiskError
{
    None = 0,
    InputOutput = 5,
    NoMemory = 12,
}
