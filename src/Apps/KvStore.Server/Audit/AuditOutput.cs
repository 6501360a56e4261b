using KvStore.Api;
using KvStore.Platform.Linux;
using Serilog;

namespace KvStore.Server;

/// <summary>
/// Writes the audit trail to standard output, for containers. Written bytes cannot be undone, so a retried append
/// resumes where the failed one ended. The reader stores and rotates the lines.
/// </summary>
/// <param name="write">As <see cref="StandardOutput.Write"/>.</param>
/// <param name="logger">The member's log.</param>
internal sealed class AuditOutput(Func<ReadOnlySpan<byte>, int> write, ILogger logger) : IAuditFile
{
    /// <summary>The wait between writes while a non-blocking output is full.</summary>
    private static readonly TimeSpan _retryDelay = TimeSpan.FromMilliseconds(1);

    private int _written;
    private bool _fails;

    /// <exception cref="StartException">The process has no standard output.</exception>
    public static AuditOutput Open(ILogger logger) =>
        StandardOutput.IsGiven
            ? new AuditOutput(StandardOutput.Write, logger)
            : throw new StartException("--audit-log: standard output is closed; redirect it, or name a file");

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
                    null,
                    "cannot write the audit log; check the reader of standard output",
                    ("error", failure.Message)
                );
            _fails = true;
            throw;
        }

        if (_fails)
            logger.Info("writing the audit log again", ("path", LogOutput.StandardOutput));
        _written = 0;
        _fails = false;
    }

    public void Sync() { }
}
