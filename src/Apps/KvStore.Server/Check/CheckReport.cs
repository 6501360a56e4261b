using System.Globalization;
using KvStore.Platform;
using Serilog.Core;
using Serilog.Events;

namespace KvStore.Server;

/// <summary>
/// The findings of `kvstore check`. It is also a log sink, to collect the warnings of the startup code.
/// </summary>
internal sealed class CheckReport : ILogEventSink
{
    private readonly List<string> _errors = [];
    private readonly List<string> _warnings = [];

    public CheckReport() =>
        Logger = new ProcessLog(
            new Serilog.LoggerConfiguration().MinimumLevel.Warning().WriteTo.Sink(this).CreateLogger()
        );

    public ILogger Logger { get; }

    public bool HasErrors => _errors.Count > 0;

    public IEnumerable<string> Lines =>
        _errors
            .Select(static text => "error: " + text)
            .Concat(_warnings.Select(static text => "warning: " + text))
            .Select(static line => line.ReplaceLineEndings(" "))
            .Distinct(StringComparer.Ordinal);

    public void Error(string text) => _errors.Add(text);

    public void Warn(string text) => _warnings.Add(text);

    /// <summary>
    /// Runs one step. An exception that would abort a start is recorded as an error, so later steps still run.
    /// </summary>
    public bool Try(Action step)
    {
        try
        {
            step();
            return true;
        }
        catch (Exception failed)
            when (failed
                    is ConfigurationException
                        or StartException
                        or StorageException
                        or IOException
                        or UnauthorizedAccessException
            )
        {
            Error(failed is StorageException storage ? Node.Remedies.AddedTo(storage) : failed.Message);
            return false;
        }
    }

    public void Emit(LogEvent logEvent)
    {
        // The format "l" omits a string's quotes, but is invalid for numbers.
        var fields = logEvent.Properties.Select(static field =>
            $"{field.Key}: {field.Value.ToString(field.Value is ScalarValue { Value: string } ? "l" : null, CultureInfo.InvariantCulture)}"
        );
        Warn(logEvent.MessageTemplate.Text + (logEvent.Properties.Count == 0 ? "" : $" ({string.Join(", ", fields)})"));
    }
}
