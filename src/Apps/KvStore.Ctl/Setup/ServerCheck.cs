using System.ComponentModel;
using System.Diagnostics;
using System.Text.RegularExpressions;
using KvStore.Platform.Linux;

namespace KvStore.Ctl;

/// <summary>Runs `kvstore check`, because only the server knows its settings. It does not read the store.</summary>
internal sealed partial class ServerCheck(string program, CancellationToken stopping)
{
    public const string Unrecognized = "warning: unrecognized environment variable ";

    /// <summary>
    /// Finds the kvstore program, or null. Prefers the one beside kvctl, which is of the same release.
    /// </summary>
    public static ServerCheck? Find(Invocation call)
    {
        // On other systems, `kvstore` is the development server, which cannot check settings.
        if (call.Environment.HostSystem != HostSystem.Linux)
            return null;
        var program = call
            .Environment.Variables.GetValueOrDefault("PATH", "")
            .Split(':')
            .Select(GoText.ToShown)
            .Where(Path.IsPathRooted)
            .Prepend(AppContext.BaseDirectory)
            .Select(static folder => Path.Combine(folder, "kvstore"))
            .FirstOrDefault(File.Exists);
        return program is null ? null : new ServerCheck(program, call.Stopping);
    }

    public (bool IsValid, string Output) Run(string settings, string? user)
    {
        string[] become = user is null ? [] : ["--user", user];
        return Check(["--env-file", settings, "--settings-only", .. become]);
    }

    /// <summary>
    /// The errors that settings have on any machine: unknown names and invalid values. Files and addresses that they
    /// name need not exist here.
    /// </summary>
    public IEnumerable<string> TypingErrors(string settings) =>
        Run(settings, user: null)
            .Output.Split('\n')
            .Where(line =>
                line.StartsWith(Unrecognized, StringComparison.Ordinal)
                || line.StartsWith($"warning: {settings}: ", StringComparison.Ordinal)
                || (
                    line.StartsWith("error: ", StringComparison.Ordinal)
                    && !line.StartsWith("error: --", StringComparison.Ordinal)
                    && !line.Contains('/', StringComparison.Ordinal)
                )
            )
            .Select(line => line.Split(": ", 2)[1].Replace($"{settings}: ", "", StringComparison.Ordinal))
            .Concat(
                EnvironmentFile
                    .Read(settings)
                    .Values.Keys.Where(static name => !KnownName().IsMatch(name))
                    .Select(static name => $"{name} is no setting; their names begin with ETCD_")
            );

    private (bool IsValid, string Output) Check(string[] flags)
    {
        try
        {
            using var check = Process.Start(
                new ProcessStartInfo(program, ["check", .. flags]) { RedirectStandardOutput = true }
            )!;
            using var ending = stopping.Register(check.Kill);
            var output = check.StandardOutput.ReadToEnd();
            check.WaitForExit();
            // The failure of a check that a signal has ended says nothing about the settings.
            stopping.ThrowIfCancellationRequested();
            return (check.ExitCode == 0, output);
        }
        catch (Win32Exception failed)
        {
            throw Outcome.Refusal(failed.Message);
        }
    }

    /// <summary>The server's own variables, and those of its runtime and libraries.</summary>
    [GeneratedRegex("^((ETCD|DOTNET|AWS|OTEL|SSL|MALLOC)_|TZ$|TMPDIR$)|_PROXY$", RegexOptions.IgnoreCase)]
    private static partial Regex KnownName();
}
