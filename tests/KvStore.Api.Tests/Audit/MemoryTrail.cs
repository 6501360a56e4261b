using System.Collections.Concurrent;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using KvStore.Testing;

namespace KvStore.Api.Tests;

/// <summary>
/// An audit log whose file is in memory, and can simulate a full or hanging disk. With the usual options, it also
/// records reads of keys under "k/".
/// </summary>
internal sealed partial class MemoryTrail : IAuditFile, IDisposable
{
    public static readonly AuditOptions Usual = new()
    {
        Member = "m",
        Policy = new AuditPolicy(["k/"u8.ToArray()]),
        RefusesCalls = false,
        Time = new FakeTimeProvider(),
        RetryInterval = TimeSpan.FromMilliseconds(5),
        StopTime = TimeSpan.FromMinutes(1),
    };

    private readonly ConcurrentQueue<string> _lines = new();
    private readonly TaskCompletionSource _hangs = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public MemoryTrail(AuditOptions options)
    {
        Queue = new AuditQueue(options, this);
        Trail = new AuditTrail(options, Queue);
    }

    public AuditQueue Queue { get; }

    public AuditTrail Trail { get; }

    public bool IsFull { get; set; }

    public bool IsSynced { get; private set; }

    /// <summary>Writes to the audit file wait for this task, so an unfinished task simulates a hanging disk.</summary>
    public Task Disk { get; set; } = Task.CompletedTask;

    public Task Hangs => _hangs.Task;

    /// <summary>
    /// Returns the audit lines written since the last call. Fields that differ between runs are removed, and double
    /// quotes become single quotes.
    /// </summary>
    public async Task<List<string>> TakeAsync()
    {
        await Until.TrueAsync(() => Queue.Counts.QueuedBytes == 0);
        var taken = new List<string>();
        while (_lines.TryDequeue(out var line))
        {
            JsonNode.Parse(line).Should().BeOfType<JsonObject>();
            taken.Add(Varying().Replace(line[1..^1].Replace('"', '\''), ""));
        }

        return taken;
    }

    public void Append(ReadOnlySpan<byte> lines)
    {
        if (Disk is { IsCompleted: false } disk)
        {
            _hangs.TrySetResult();
            disk.Wait();
        }

        if (IsFull)
            throw new IOException("No space left on device");
        IsSynced = false;
        foreach (var line in Encoding.UTF8.GetString(lines).Split('\n')[..^1])
            _lines.Enqueue(line);
    }

    public void Sync() => IsSynced = true;

    public void Dispose() => Queue.Dispose();

    [GeneratedRegex("'(time|member|address|index|since)':[^,]*,")]
    private static partial Regex Varying();
}
