namespace KvStore.Testing;

/// <summary>
/// Runs kvctl as a process. An instance holds the flags, environment and working directory that its commands share.
/// </summary>
public sealed record Kvctl
{
    /// <summary>kvctl without flags.</summary>
    public static Kvctl Plain => new();

    /// <summary>The path of the kvctl executable. Null means the kvctl that was built from this checkout.</summary>
    public string? Program { get; init; }

    /// <summary>The flags that precede the arguments of every command.</summary>
    public IReadOnlyList<string> Flags { get; init; } = [];

    public IReadOnlyDictionary<string, string>? Environment { get; init; }

    /// <summary>The working directory.</summary>
    public string? Folder { get; init; }

    /// <summary>The standard input of <see cref="RunAsync"/>.</summary>
    public string Input { get; init; } = "";

    /// <summary>How long <see cref="RunAsync"/> waits for the process to exit.</summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>kvctl for these endpoints, with timeouts that suit a busy machine.</summary>
    public static Kvctl At(string endpoints) => Plain.With(CtlWords.At(endpoints));

    /// <summary>The same kvctl with further flags; the last of repeated flags wins.</summary>
    public Kvctl With(params string[] further) => this with { Flags = [.. Flags, .. further] };

    /// <summary>Runs a command that must succeed, and returns its standard output.</summary>
    public async Task<string> SucceedAsync(params string[] words)
    {
        var result = await RunAsync(words);
        result.ExitCode.Should().Be(0, "kvctl {0} must succeed, but gave {1}", string.Join(' ', words), result);
        return result.Output;
    }

    /// <summary>Runs a command that may fail.</summary>
    public async Task<ProcessResult> RunAsync(params string[] words)
    {
        using var process = Start(words);
        return await process.FinishAsync(Input, Timeout);
    }

    /// <summary>Starts a command. The caller disposes the process.</summary>
    public ChildProcess Start(params string[] words) =>
        ChildProcess.Start(Program ?? Checkout.Ctl, [.. Flags, .. words], Environment, Folder);
}
