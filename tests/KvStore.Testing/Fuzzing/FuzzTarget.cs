namespace KvStore.Testing;

/// <summary>
/// The base class for fuzzing one parser. For example, `./build.sh fuzz etcd-log` runs the class in the file
/// Fuzz/EtcdLogTarget.cs of a test project. Each subclass is also a test class, with regression tests for the inputs
/// that once failed.
/// </summary>
public abstract class FuzzTarget
{
    /// <summary>
    /// A parser may allocate this much for any input. The count includes garbage and the fuzz target's own objects, so
    /// the limit is far above a parser's live memory.
    /// </summary>
    private const long BytesForAnyInput = 32 << 20;

    private const long BytesForEachByte = 2000;

    /// <summary>The fuzzer's dictionary: strings that it cannot guess, such as field names.</summary>
    public virtual IEnumerable<string> Words => [];

    /// <summary>The fuzzer's seed corpus: valid inputs, produced by this project's own encoders.</summary>
    public abstract IEnumerable<byte[]> StartingInputs();

    /// <summary>
    /// Parses one input, and returns false if the parser rejects it cleanly. An exception from this method means that
    /// the fuzzer has found a bug.
    /// </summary>
    public bool Run(byte[] input)
    {
        var before = GC.GetAllocatedBytesForCurrentThread();
        var isAccepted = Read(input);
        Assert.InRange(
            GC.GetAllocatedBytesForCurrentThread() - before,
            0,
            BytesForAnyInput + (BytesForEachByte * input.Length)
        );
        return isAccepted;
    }

    /// <summary>
    /// If a format change made the starting inputs invalid, the fuzzer might never get past the first checksum.
    /// </summary>
    [Fact]
    public void StartingInputs_AreAccepted()
    {
        var inputs = StartingInputs().ToList();
        Assert.NotEmpty(inputs);
        Assert.All(inputs, input => Assert.True(Run(input), Convert.ToHexString(input)));
    }

    /// <inheritdoc cref="Run"/>
    protected abstract bool Read(byte[] input);
}
