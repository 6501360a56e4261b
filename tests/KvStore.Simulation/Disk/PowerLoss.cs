namespace KvStore.Simulation;

/// <summary>Which of the un-synced changes a loss of power keeps.</summary>
public enum PowerLoss
{
    /// <summary>Only synced changes survive, as with LazyFS.</summary>
    LoseAll,

    /// <summary>All changes survive, as if the disk had already written them.</summary>
    KeepAll,

    /// <summary>
    /// Each sector and each directory entry survives at random, which gives torn and reordered writes.
    /// </summary>
    KeepSome,

    /// <summary>A prefix of the changes survives, and the last of them is torn, as with a journal.</summary>
    KeepPrefix,
}
