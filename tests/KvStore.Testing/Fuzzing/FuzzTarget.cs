namespace KvStore.Testing;

/// <summary>
/// One parser, as a fuzzer sees it. `./build.sh fuzz etcd-log` runs the class in the file Fuzz/EtcdLogTarget.cs of a
/// test project. The class is an ordinary test class, too, so the inputs that once failed are its tests.
/// </summary>
public abstract class FuzzTarget
{
    /// <summary>
    /// The allocation limit counts garbage and the fuzz target's own objects, so it is far above a parser's live
    /// memory.
    /// </summary>
    private const long BytesForAnyInput = 32 << 20;

    private const long BytesForEachByte = 2000;

    /// <summary>The fuzzer's dictionary: strings that it cannot guess, such as field names.</summary>
    public virtual IEnumerable<string> Words => [];

    /// <summary>Valid inputs, from our own writers.</summary>
    public abstract IEnumerable<byte[]> StartingInputs();

    /// <summary>
    /// False if the parser has refused the input with an error of its own. Any exception is a finding.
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
