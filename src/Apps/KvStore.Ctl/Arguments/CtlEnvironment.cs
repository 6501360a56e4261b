using KvStore.Platform.Linux;

namespace KvStore.Ctl;

/// <summary>What the program uses from the machine. Tests replace it.</summary>
internal sealed record CtlEnvironment
{
    /// <inheritdoc cref="ProgramName.Typed"/>
    public string TypedName { get; init; } = ProgramName.Own;

    public required TextReader Input { get; init; }

    public required TextWriter Output { get; init; }

    public required TextWriter Errors { get; init; }

    /// <summary>Whether standard error is a terminal. Progress is shown only there.</summary>
    public required bool HasTerminal { get; init; }

    /// <summary>Whether standard output is a terminal, so that a person reads it and not a script.</summary>
    public bool PrintsToTerminal { get; init; }

    /// <summary>The environment variables, in GoText form.</summary>
    public required IReadOnlyDictionary<string, string> Variables { get; init; }

    /// <summary>Shows a prompt and reads a password, in GoText form.</summary>
    public required Func<string, string> AskPassword { get; init; }

    /// <summary>
    /// Called by commands that only watch something, so that they end when the reader of their output is gone.
    /// </summary>
    public Action EndWithReader { get; init; } = static () => { };

    /// <summary>Called once, before the command runs.</summary>
    public Action<CtlCommand> ListenForSignals { get; init; } = static _ => { };

    /// <inheritdoc cref="Interruption.Terminating"/>
    public CancellationToken Terminating { get; init; }

    /// <summary>The clock for timeouts and progress.</summary>
    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>Creates the DNS client when it is needed.</summary>
    public Func<DnsServiceLookup> Names { get; init; } = DnsServiceLookup.OfThisMachine;
}
