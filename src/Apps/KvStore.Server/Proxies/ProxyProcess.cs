using KvStore.Platform.Linux;

namespace KvStore.Server;

/// <summary>One of the two proxies, with its flags read and checked.</summary>
internal interface IProxyCommand
{
    /// <summary>The settings that the proxy shares with a member: log, listeners and their TLS.</summary>
    ServerOptions Hosting { get; }

    /// <summary>Whether the given files are enough for all TLS, so that the system's CAs need not be read.</summary>
    bool HasOwnTrust { get; }

    /// <summary>Serves until <paramref name="stop"/>, and returns when the open calls have ended.</summary>
    /// <exception cref="StartException">The proxy cannot start.</exception>
    Task RunAsync(ILogger logger, Action onReady, CancellationToken stop);
}

/// <summary>
/// Runs `kvstore gateway start` or `kvstore grpc-proxy start` until a signal, and returns the exit code.
/// </summary>
internal static class ProxyProcess
{
    public const string Gateway = "gateway";
    public const string GrpcProxy = "grpc-proxy";

    public static FlagSet FlagsOf(string name) => name == Gateway ? GatewayFlags.Flags : GrpcProxyFlags.Flags;

    public static async Task<int> RunAsync(string name, string[] words, ProcessStop stop)
    {
        var line = new ProxyCommandLine(FlagsOf(name), words);
        if (line.Words is not ["start", ..])
            throw new ConfigurationException(
                $"{(line.Words is [var other, ..] ? $"unknown command \"{other}\"" : "the command is missing")}; run `kvstore {name} start`"
            );
        IProxyCommand command = name == Gateway ? new GatewayCommand(line) : new GrpcProxyCommand(line);
        if (command.HasOwnTrust)
            ProcessVariables.HideSystemAuthorities();
        var logger = stop.OpenLog(command.Hosting);
        foreach (var warning in line.Warnings)
            logger.Warn(warning);
        LargeHost.WarnIfNotHidden(logger);

        try
        {
            await command.RunAsync(logger, () => SystemdNotification.Ready(logger), stop.Asked);
        }
        catch (OperationCanceledException) when (stop.Asked.IsCancellationRequested)
        {
            // The signal came while the proxy was resolving its endpoints.
        }
        catch (StartException refusal)
        {
            logger.FatalEvent("the proxy cannot start", ("error", refusal.Message));
            return 1;
        }

        logger.Info("stopped");
        return 0;
    }

    /// <summary>Reads values as the flags of a member, so that both have the same rules and errors.</summary>
    public static ServerOptions ReadAsMember(Dictionary<string, string> values) =>
        ServerOptionsReader.Read(
            Settings.Join(new CommandLineResult(CommandLineAction.Serve, values, []), new Dictionary<string, string>())
        );
}
