namespace KvStore.Testing;

/// <summary>
/// One parser, as a fuzzer sees it. `./build.sh fuzz etcd-log` runs the class in the file Fuzz/EtcdLogTarget.cs of a
/// test project. The class is an ordinary test class, too, so the inputs that once failed are its tests.
/// </summary>
public abstract class FuzzTarget
{
    /// <summary>
    /// All allocations count, also the target's own and the garbage. So this is far above what a parser ever holds.
    /// </summary>
    private const long BytesForAnyInput = 32 << 20;

    private const long BytesForEachByte = 2000;

    /// <summary>What the fuzzer cannot guess, such as the names of fields.</summary>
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

    /// <summary>Otherwise a change of a format could leave the fuzzer in front of a checksum.</summary>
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
