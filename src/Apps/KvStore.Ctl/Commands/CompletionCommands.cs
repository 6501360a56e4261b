namespace KvStore.Ctl;

internal static class CompletionCommands
{
    private static Flag<bool> NoDescriptionsFlag =>
        Flag.Boolean("--no-descriptions", "disable completion descriptions");

    public static CommandGroup Group { get; } =
        new("completion", "Generate completion script")
        {
            Script("bash", ShellScripts.Bash, $"source <({ProgramName.Current} completion bash)"),
            Script("fish", ShellScripts.Fish, $"{ProgramName.Current} completion fish | source"),
            Script(
                "powershell",
                ShellScripts.PowerShell,
                $"{ProgramName.Current} completion powershell | Out-String | Invoke-Expression"
            ),
            Script(
                "zsh",
                ShellScripts.Zsh,
                $"autoload -U compinit; compinit; source <({ProgramName.Current} completion zsh)"
            ),
        };

    private static CtlCommand Script(string shell, string script, string load) =>
        new(shell, $"Generate the autocompletion script for {shell}; load it with: {load}")
        {
            Flags = () => [NoDescriptionsFlag],
            Effect = Effect.Reads,
            Formats = Formats.Unchecked,
            NeedsCluster = false,
            Run = call =>
            {
                if (call.Arguments.Count > 0)
                    throw new CtlException(
                        ExitCode.Error,
                        $"unknown command {GoText.Quote(call.Arguments[0])} for \"{Usage.PathOf(call.Command)}\""
                    )
                    {
                        UsageOf = call.Command,
                    };
                var text = script.Replace(ProgramName.Own, call.Environment.TypedName, StringComparison.Ordinal);
                call.Output.Write(
                    call.Value(NoDescriptionsFlag)
                        ? text.Replace($" {Completer.Word} ", $" {Completer.BareWord} ", StringComparison.Ordinal)
                        : text
                );
                return Task.CompletedTask;
            },
        };
}
