using KvStore.Api;
using KvStore.Platform.Linux;

namespace KvStore.Server;

/// <summary>
/// Writes the audit trail to standard output, a pipe or a device. Written bytes cannot be undone, so a retried append
/// resumes where the failed one ended. The reader stores and rotates the lines.
/// </summary>
/// <param name="write">As <see cref="RawOutput.Write"/>.</param>
/// <param name="logger">The member's log.</param>
internal sealed class AuditOutput(Func<ReadOnlySpan<byte>, int> write, ILogger logger) : IAuditFile
{
    /// <summary>The wait between writes while a non-blocking output is full.</summary>
    private static readonly TimeSpan _retryDelay = TimeSpan.FromMilliseconds(1);

    private int _written;
    private bool _fails;

    private string Name { get; init; } = LogOutput.StandardOutput;

    /// <summary>Waits for the reader of a named pipe.</summary>
    /// <exception cref="StartException">The output is closed, or cannot be opened.</exception>
    public static AuditOutput Open(AuditSettings settings, ILogger logger)
    {
        var name = settings.IsStandardOutput ? LogOutput.StandardOutput : settings.File;
        var inherited = settings.IsStandardOutput ? RawOutput.StandardOutput : OutputFiles.DescriptorOf(name);
        var output = new RawOutput(inherited ?? OpenForGood(name, logger));
        if (inherited is not null && !output.IsGiven)
            throw new StartException($"--audit-log: {Describe(name)} is closed; redirect it, or name a file");
        return new AuditOutput(output.Write, logger) { Name = name };
    }

    public void Append(ReadOnlySpan<byte> lines)
    {
        try
        {
            while (_written < lines.Length)
            {
                var bytes = write(lines[_written..]);
                _written += bytes;
                if (bytes == 0)
                    Thread.Sleep(_retryDelay);
            }
        }
        catch (IOException failure)
        {
            if (!_fails)
                logger.Fail(
                    $"cannot write the audit log; check the reader of {Describe(Name)}",
                    ("error", failure.Message)
                );
            _fails = true;
            throw;
        }

        if (_fails)
            logger.Info("writing the audit log again", ("path", Name));
        _written = 0;
        _fails = false;
    }

    public void Sync() { }

    private static string Describe(string name) => name == LogOutput.StandardOutput ? "standard output" : name;

    /// <summary>The descriptor stays open until the process ends, because a write may hang beyond the stop.</summary>
    private static int OpenForGood(string path, ILogger logger)
    {
        logger.Info("opening the audit log; a named pipe waits for its reader", ("path", path));
        try
        {
            using var file = File.OpenHandle(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
            var descriptor = (int)file.DangerousGetHandle();
            file.SetHandleAsInvalid();
            return descriptor;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new StartException($"--audit-log: cannot write {path}: {failure.Message.TrimEnd('.')}");
        }
    }
}
