using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// How far a member that is behind has come. The leader measures it, and tells the member. The log, the metrics, the
/// status and all of kvctl show only these facts. Bytes are counted before compression.
/// </summary>
public sealed record CatchUp(MemberId Member, CatchUpStage Stage)
{
    /// <summary>Why the member cannot catch up.</summary>
    public CatchUpProblem Problem { get; init; }

    /// <summary>What the member has acknowledged in this stage.</summary>
    public long BytesDone { get; init; }

    /// <summary>An estimate of the rest of the snapshot, and of the log after it.</summary>
    public long BytesLeft { get; init; }

    /// <summary>The committed entries that the member does not have.</summary>
    public long EntriesLeft { get; init; }

    public long BytesPerSecond { get; init; }

    /// <summary>
    /// An estimate that includes the writes in the meantime. Null unless the member is getting nearer.
    /// </summary>
    public TimeSpan? TimeLeft { get; init; }

    /// <summary>Since the leader has found the member behind.</summary>
    public TimeSpan Elapsed { get; init; }

    /// <summary>For the label of a metric and the field of a log line.</summary>
    public string StageName =>
        Stage switch
        {
            CatchUpStage.Snapshot => "snapshot",
            CatchUpStage.Installing => "installing",
            CatchUpStage.Log => "log",
            _ => "done",
        };

    /// <summary>
    /// Stage (1) · problem (1) · the numbers as varints. Times are seconds; the time left is one more, and 0 if it is
    /// unknown.
    /// </summary>
    internal void Write(ByteWriter writer)
    {
        writer.WriteByte((byte)Stage);
        writer.WriteByte((byte)Problem);
        writer.WriteVarint((ulong)BytesDone);
        writer.WriteVarint((ulong)BytesLeft);
        writer.WriteVarint((ulong)EntriesLeft);
        writer.WriteVarint((ulong)BytesPerSecond);
        writer.WriteVarint(TimeLeft is { } left ? (ulong)((long)left.TotalSeconds + 1) : 0);
        writer.WriteVarint((ulong)(long)Elapsed.TotalSeconds);
    }

    /// <summary>Null if the stage or the problem is unknown.</summary>
    internal static CatchUp? TryRead(MemberId member, ref FrameReader reader)
    {
        var read = new CatchUp(member, (CatchUpStage)reader.ReadByte())
        {
            Problem = (CatchUpProblem)reader.ReadByte(),
            BytesDone = long.CreateSaturating(reader.ReadNumber()),
            BytesLeft = long.CreateSaturating(reader.ReadNumber()),
            EntriesLeft = long.CreateSaturating(reader.ReadNumber()),
            BytesPerSecond = long.CreateSaturating(reader.ReadNumber()),
            TimeLeft = reader.ReadNumber() is > 0 and var left
                ? TimeSpan.FromSeconds(int.CreateSaturating(left - 1))
                : null,
            Elapsed = TimeSpan.FromSeconds(int.CreateSaturating(reader.ReadNumber())),
        };
        return Enum.IsDefined(read.Stage) && Enum.IsDefined(read.Problem) ? read : null;
    }
}

/// <summary>What a member that is behind does. The numbers are on the wire.</summary>
public enum CatchUpStage : byte
{
    /// <summary>It receives a snapshot, or waits for one.</summary>
    Snapshot = 1,

    /// <summary>It has the whole snapshot, and loads it.</summary>
    Installing = 2,

    /// <summary>It receives entries.</summary>
    Log = 3,

    /// <summary>It has caught up.</summary>
    Done = 4,
}
