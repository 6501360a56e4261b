using Serilog;
using Serilog.Core;
using Serilog.Events;

namespace KvStore.Server.Tests;

/// <summary>Keeps log lines as the member would write them.</summary>
internal sealed class LoggedLines : ILogEventSink
{
    private readonly List<string> _lines = [];

    public ProcessLog Logger => field ??= new(new LoggerConfiguration().WriteTo.Sink(this).CreateLogger());

    public void Emit(LogEvent logEvent)
    {
        using var line = new StringWriter();
        new EtcdJsonFormatter().Format(logEvent, line);
        _lines.Add(line.ToString());
    }

    /// <summary>The lines since the last call.</summary>
    public string[] Take()
    {
        var lines = _lines.ToArray();
        _lines.Clear();
        return lines;
    }
}
