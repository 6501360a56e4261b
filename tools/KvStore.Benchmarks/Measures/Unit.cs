namespace KvStore.Benchmarks;

/// <summary>The unit of a row's figure.</summary>
internal enum Unit
{
    /// <summary>More is better.</summary>
    PerSecond,

    /// <summary>More is better.</summary>
    MegabytesPerSecond,

    /// <summary>Less is better.</summary>
    Milliseconds,

    /// <summary>Less is better.</summary>
    Megabytes,

    /// <summary>A multiple of something that the same server has or is given; less is better.</summary>
    Times,
}
