using KvStore.Platform;
using KvStore.Platform.Linux;
using Serilog;
using Serilog.Events;
using Serilog.Formatting;

namespace KvStore.Server;

/// <summary>Creates the logger of the process. Log lines never contain passwords or values of keys.</summary>
internal static class LogSetup
{
    /// <summary>
    /// How many log lines may wait for a slow terminal or disk. Further lines are dropped, so that logging does not
    /// block a node thread.
    /// </summary>
    private const int WaitingLinesMax = 10_000;

    public static ProcessLog Create(ServerOptions options)
    {
        ITextFormatter formatter = options.LogsForPeople ? new ConsoleLineFormatter() : new EtcdJsonFormatter();
        var configuration = new LoggerConfiguration()
            .MinimumLevel.Is(Level(options.LogLevel))
            // At lower levels, ASP.NET Core logs each broken connection.
            .MinimumLevel.Override("Microsoft", LogEventLevel.Warning)
            // Kestrel warns that HTTP/2 cannot be negotiated without TLS. KestrelPreface recognises it by its first
            // bytes.
            .MinimumLevel.Override("Microsoft.AspNetCore.Server.Kestrel", LogEventLevel.Error)
            // The class Listeners already reports a failed start in one line.
            .MinimumLevel.Override("Microsoft.Extensions.Hosting", LogEventLevel.Fatal);
        foreach (var output in options.LogOutputs)
            configuration.WriteTo.Async(
                sink => AddSink(sink, output, formatter, options.LogRotation),
                WaitingLinesMax,
                blockWhenFull: false
            );
        return new ProcessLog(configuration.CreateLogger());
    }

    public static bool WritesToStandardError(ServerOptions options) =>
        options.LogOutputs.Any(output => !LogOutput.IsFile(output) && output != LogOutput.StandardOutput);

    private static void AddSink(
        Serilog.Configuration.LoggerSinkConfiguration sink,
        string output,
        ITextFormatter formatter,
        LogRotation? rotation
    )
    {
        if (LogOutput.IsFile(output))
            sink.Sink(OpenFile(output, formatter, rotation));
        else if (output == LogOutput.StandardOutput)
            sink.Console(JournalFormatter.For(descriptor: 1, formatter));
        else
            sink.Console(JournalFormatter.For(descriptor: 2, formatter), standardErrorFromLevel: LogEventLevel.Verbose);
    }

    private static LogFile OpenFile(string path, ITextFormatter formatter, LogRotation? rotation)
    {
        try
        {
            // As in etcd, the directory is created only for a rotated log.
            if (rotation is not null && Path.GetDirectoryName(Path.GetFullPath(path)) is { } folder)
                new OsFileSystem().CreateDirectory(folder);
            return new LogFile(path, formatter, rotation, TimeProvider.System);
        }
        catch (Exception exception) when (exception is StorageException or IOException or UnauthorizedAccessException)
        {
            throw new ConfigurationException($"--log-outputs: couldn't open sink \"{path}\": {exception.Message}");
        }
    }

    private static LogEventLevel Level(string name) =>
        name switch
        {
            "debug" => LogEventLevel.Debug,
            "info" => LogEventLevel.Information,
            "warn" => LogEventLevel.Warning,
            "error" => LogEventLevel.Error,
            _ => LogEventLevel.Fatal,
        };
}
