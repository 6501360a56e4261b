using System.Diagnostics.CodeAnalysis;
using System.Text;
using KvStore.Grpc;
using KvStore.Platform.Linux;

namespace KvStore.Ctl;

internal static class Program
{
    /// <summary>
    /// The size of the output buffer. With .NET's default size, writing a megabyte takes a thousand system calls.
    /// </summary>
    private const int OutputBufferBytes = 32 * 1024;

    [DynamicDependency(nameof(PrecompiledCall.Unary), typeof(PrecompiledCall))]
    public static async Task<int> Main(string[] arguments)
    {
        ProcessVariables.EnsureHome();
        ProcessSignals.IgnoreHarmless();
        using var console = OperatingSystem.IsWindows() ? new WindowsConsole() : null;
        using var interruption = new Interruption();
        // With Latin1, one char is one byte (GoText). Byte-order mark detection is off, because a value may begin with
        // such bytes.
        var output = new StreamWriter(Open(OutputDescriptor.Output, interruption), Encoding.Latin1, OutputBufferBytes);
        var errors = new StreamWriter(Open(OutputDescriptor.Errors, interruption), Encoding.Latin1);
        using var input = new StreamReader(
            OperatingSystem.IsLinux() ? InputDescriptor.Open(interruption.Stopping) : Console.OpenStandardInput(),
            Encoding.Latin1,
            detectEncodingFromByteOrderMarks: false
        );
        var environment = new CtlEnvironment
        {
            TypedName = ProgramName.Typed,
            Input = input,
            InputBytes = input.BaseStream,
            TryStopWaitingForInput = () => input.BaseStream is InputDescriptor given && given.TryStopWaiting(),
            Output = output,
            // Warnings, traces and the progress line come from different threads.
            Errors = TextWriter.Synchronized(errors),
            HasTerminal = OperatingSystem.IsLinux()
                ? SystemCalls.IsTerminal(OutputDescriptor.Errors)
                : !Console.IsErrorRedirected,
            PrintsToTerminal = OperatingSystem.IsLinux()
                ? SystemCalls.IsTerminal(OutputDescriptor.Output)
                : !Console.IsOutputRedirected,
            Variables = GivenBytes.Variables(),
            AskPassword = prompt => PasswordPrompt.Ask(prompt, errors, input),
            EndWithReader = () => OutputDescriptor.Attend(interruption.OnReaderGone),
            ListenForSignals = command => interruption.Listen(command.HoldsLock),
            HideSystemAuthorities = ProcessVariables.HideSystemAuthorities,
            AdoptOrphans = ProcessTree.AdoptOrphans,
            Terminating = interruption.Terminating,
        };
        var code = await RunAsync(GivenBytes.Arguments(arguments), environment, interruption.Stopping);
        if (await CloseAsync(output, OutputDescriptor.Output) is { } unwritten)
        {
            // A script that stores the output must notice that it is incomplete.
            errors.Write($"Error: standard output: {GoText.Of(unwritten)}\n");
            code = code == ExitCode.Success ? ExitCode.Io : code;
        }

        await CloseAsync(errors, OutputDescriptor.Errors);
        return interruption.End(code);
    }

    private static Stream Open(int descriptor, Interruption interruption)
    {
        if (OperatingSystem.IsLinux())
            return OutputDescriptor.Open(descriptor, interruption.OnReaderGone);
        return descriptor == OutputDescriptor.Output ? Console.OpenStandardOutput() : Console.OpenStandardError();
    }

    /// <summary>Writes the remaining output. Returns the error, or null.</summary>
    private static async Task<string?> CloseAsync(StreamWriter writer, int descriptor)
    {
        try
        {
            await writer.DisposeAsync();
            if (OperatingSystem.IsLinux())
                OutputDescriptor.CheckClose(descriptor);
            return null;
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            return failed.Message;
        }
    }

    internal static async Task<ExitCode> RunAsync(
        List<string> words,
        CtlEnvironment environment,
        CancellationToken stopping
    )
    {
        var output = environment.Output;
        var errors = environment.Errors;
        Invocation? started = null;
        try
        {
            if (words is [Completer.Word or Completer.BareWord, ..])
                return await Completer.RunAsync(words, environment);

            if (AsksForVersion(words))
                words = [VersionCommand.Definition.Name];
            var line = CommandLine.Parse(CommandTree.Root, words);
            if (line.AsksForHelp() || line.CommandResult.Command is not CtlCommand command)
            {
                Usage.Write(CommandTree.Root, line.CommandResult.Command, environment);
                return ExitCode.Success;
            }

            environment.ListenForSignals(command);
            var hasFormatFlag = line.IsGiven(GlobalFlags.WriteOut);
            // etcdutl reads no environment variables.
            if (ProgramName.Current != ProgramName.OfflineTool)
                line = Variables.AddTo(line, CommandTree.Root, words, environment.Variables, errors);
            SystemLimits.CheckCommand(line, environment.HostSystem);
            CommandChecks.Check(line, environment.Variables, hasFormatFlag);
            SystemLimits.CheckLibrary(line);
            var needsCluster = command.NeedsCluster && !command.FileFlags().Any(line.IsGiven);
            if (SystemAuthorities.AreNeedless(line, needsCluster))
                environment.HideSystemAuthorities();
            var discovered = needsCluster ? await MeetClusterAsync(line, environment, stopping) : null;
            using var call = new Invocation
            {
                Line = line,
                Environment = environment,
                Stopping = stopping,
                Discovered = discovered,
                MayChangeData = CommandChecks.MayChangeData(line),
            };
            started = call;
            await command.Run(call);
            if (!call.HasReadArguments)
                IgnoredInput.WarnOfArguments(call, call.Arguments, used: 0);
            return ExitCode.Success;
        }
        catch (CtlException ended)
        {
            Report(ended, environment);
            return ended.Code;
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            return ExitCode.Interrupted;
        }
        catch (GrpcException) when (stopping.IsCancellationRequested)
        {
            return ExitCode.Interrupted;
        }
        catch (Exception failed) when (TaskLimit.HasCaused(failed))
        {
            var advice = started is { MayChangeData: true } ? "; a change may have been made" : "";
            errors.Write($"Error: kvctl cannot start a thread; {TaskLimit.Advice}{advice}\n");
            return ExitCode.Error;
        }
        catch (Exception failed) when (failed.GetBaseException() is OutOfMemoryException)
        {
            var advice = started is { MayChangeData: true }
                ? "a change may have been made"
                : "give kvctl more memory, or read fewer keys at once";
            errors.Write($"Error: not enough memory for this input or answer; {advice}\n");
            return ExitCode.Error;
        }
        catch (Client.KvConfigurationException failed) when (CertificateFiles.RefusalOf(failed) is { } unusable)
        {
            Report(unusable, environment);
            return unusable.Code;
        }
        catch (GrpcException refused)
        {
            if (ErrorText.CauseOf(refused) is { } cause)
                errors.Write($"{cause}\n");
            errors.Write($"Error: {ErrorText.Of(refused)}\n");
            // etcdctl logs in when it connects, so a failed log-in has the exit code of a failed connection.
            return refused.IsOfLogIn ? ExitCode.BadConnection : ExitCode.Error;
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            errors.Write($"Error: {GoText.Of(failed.Message)}\n");
            return ExitCode.Io;
        }
        catch (ArgumentException unusable)
        {
            // The client's constructor throws this for an invalid endpoint or certificate path.
            errors.Write($"Error: {GoText.Of(unusable.Message)}\n");
            return ExitCode.BadArguments;
        }
        catch (Exception failed) when (SystemLimits.RefusalOf(failed, environment.HostSystem) is { } refusal)
        {
            Report(refusal, environment);
            return refusal.Code;
        }
    }

    /// <summary>
    /// Whether `--version` stands in place of a command. Under the name etcdctl it stays an error, because scripts use
    /// that error to tell etcdctl's v3 mode from its v2 mode.
    /// </summary>
    private static bool AsksForVersion(List<string> words) =>
        ProgramName.Current == ProgramName.Own
        && words is [.., "--version"]
        && CommandLine.Read(CommandTree.Root, words[..^1], out var refusal).CommandResult.Command == CommandTree.Root
        && refusal is null;

    private static async Task<IReadOnlyList<string>?> MeetClusterAsync(
        ParseResult line,
        CtlEnvironment environment,
        CancellationToken stopping
    )
    {
        Variables.WarnOfUnknown(environment.Variables, environment.Errors);
        if (line.Value(GlobalFlags.Debug))
            Variables.Show(line, environment.Errors);
        if (line.Value(GlobalFlags.DiscoverySrv).Length > 0)
            SystemLimits.CheckDiscovery(environment.HostSystem);
        return await DiscoveredEndpoints.FindAsync(line, environment.Names, environment.Errors, stopping);
    }

    /// <summary>
    /// Prints the error that ended the command. kvctl's own commands, and all commands on a terminal, add a hint. In a
    /// script, etcd's commands print a usage error as etcdctl does: before and after the usage.
    /// </summary>
    private static void Report(CtlException ended, CtlEnvironment environment)
    {
        var errors = environment.Errors;
        var isWatched = environment.HasTerminal && ProgramName.Current == ProgramName.Own;
        var givesHints = isWatched || ended.UsageOf is TreeCommand { IsOwn: true };
        if (ended.Message.Length > 0)
            errors.Write($"Error: {ended.Message}\n");
        if (givesHints && ended.Hint is { } hint)
            errors.Write($"{hint}\n");
        if (ended.UsageOf is not { } command)
            return;
        if (givesHints)
        {
            errors.Write($"Run '{Usage.PathOf(command)} --help' for usage.\n");
            return;
        }

        errors.Write($"{ended.ShortUsage}\n");
        if (ended.ShortUsage is null)
            WriteUsage(command, environment);
        errors.Write($"Error: {ended.Message}\n");
    }

    private static void WriteUsage(Command command, CtlEnvironment environment)
    {
        try
        {
            Usage.Write(CommandTree.Root, command, environment);
            environment.Output.Flush();
        }
        catch (IOException)
        {
            // Ignore a failure to write the usage text; the error is reported elsewhere.
        }
    }
}
