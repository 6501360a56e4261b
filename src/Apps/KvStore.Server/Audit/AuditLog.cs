using KvStore.Api;

namespace KvStore.Server;

/// <summary>
/// The audit trail of a member, with its queue and file. Dispose it after the listeners and the node's threads have
/// stopped, because they add lines.
/// </summary>
internal sealed class AuditLog : IDisposable
{
    private readonly AuditQueue _queue;
    private readonly ILogger _logger;

    public AuditLog(AuditSettings settings, string member, MemoryBudget memory, ILogger logger)
    {
        var options = new AuditOptions
        {
            Member = member,
            Policy = settings.Policy,
            RefusesCalls = settings.RefusesCalls,
            Time = TimeProvider.System,
        };
        options = options with { QueueBytesMax = memory.BufferBytes(options.QueueBytesMax, share: 8) };
        _queue = new AuditQueue(
            options,
            settings.IsStream
                ? AuditOutput.Open(settings, logger)
                : new AuditFile(settings.File, settings.Rotation, options.Time, logger)
        );
        _logger = logger;
        Trail = new AuditTrail(options, _queue);
    }

    public AuditTrail Trail { get; }

    public AuditCounts Counts => _queue.Counts;

    public void Dispose()
    {
        _queue.Dispose();
        if (Counts is { QueuedBytes: > 0 } counts)
            _logger.Fail(
                "could not write the last lines of the audit log; they are lost",
                ("lost-bytes", counts.QueuedBytes),
                ("dropped-lines", counts.Dropped)
            );
    }
}
