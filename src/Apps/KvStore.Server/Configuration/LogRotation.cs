using System.Text.Json;
using static KvStore.Server.ServerOptions;

namespace KvStore.Server;

/// <summary>When to start a new log file, and how long to keep the old ones (--log-rotation-config-json).</summary>
internal sealed record LogRotation
{
    private const int MegabytesDefault = 100;
    private const int MegabytesMax = 1 << 20;

    /// <summary>A hundred years. Subtracting much more from a date would overflow.</summary>
    private const int AgeDaysLimit = 36_500;

    public long FileBytesMax { get; init; } = MegabytesDefault * 1024L * 1024;

    /// <summary>Old files are deleted after this many days. 0: never.</summary>
    public int AgeDaysMax { get; init; }

    /// <summary>Maximum number of old files. 0: keep all.</summary>
    public int BackupsMax { get; init; }

    /// <summary>True: the names of old files contain the local time. False: UTC.</summary>
    public bool UsesLocalTime { get; init; }

    /// <summary>True: old log files are compressed with gzip.</summary>
    public bool Compresses { get; init; }

    public static LogRotation? Read(Settings settings, IReadOnlyList<string> outputs)
    {
        if (!settings.Get(EnableLogRotationFlag))
            return null;
        var files = outputs.Count(LogOutput.IsFile);
        var given = settings.Get(LogOutputsFlag);
        var isOnlyStream = given is [LogOutput.Default or LogOutput.StandardError or LogOutput.StandardOutput];
        if (files > 1 || given.Length == 0 || isOnlyStream)
            throw new ConfigurationException(
                "--log-outputs requires a single file path when --log-rotate-config-json is defined"
            );
        if (files == 0)
            settings.Warn("--enable-log-rotation has no effect, because --log-outputs names no file");
        try
        {
            using var json = JsonDocument.Parse(settings.Get(LogRotationConfigJsonFlag));
            return Read(json.RootElement, settings);
        }
        catch (JsonException exception)
        {
            throw new ConfigurationException($"improperly formatted log rotation config: {exception.Message}")
            {
                Setting = "log-rotation-config-json",
            };
        }
        catch (Exception exception) when (exception is InvalidOperationException or FormatException)
        {
            throw new ConfigurationException($"invalid log rotation config: {exception.Message}")
            {
                Setting = "log-rotation-config-json",
            };
        }
    }

    private static LogRotation Read(JsonElement json, Settings settings)
    {
        var rotation = new LogRotation();
        foreach (var property in json.EnumerateObject())
        {
            var value = property.Value;
            if (value.ValueKind == JsonValueKind.Null)
                continue;
            rotation = property.Name.ToLowerInvariant() switch
            {
                "maxsize" => rotation with { FileBytesMax = Megabytes(Count(property, settings)) * 1024 * 1024 },
                "maxage" => rotation with { AgeDaysMax = Math.Min(Count(property, settings), AgeDaysLimit) },
                "maxbackups" => rotation with { BackupsMax = Count(property, settings) },
                "localtime" => rotation with { UsesLocalTime = value.GetBoolean() },
                "compress" => rotation with { Compresses = value.GetBoolean() },
                _ => rotation,
            };
        }

        return rotation;
    }

    private static long Megabytes(int value) => value is 0 ? MegabytesDefault : Math.Min(value, MegabytesMax);

    private static int Count(JsonProperty property, Settings settings)
    {
        var value = property.Value.GetInt64();
        if (value < 0)
            settings.Warn($"--log-rotation-config-json: {property.Name} is negative; using 0");
        return (int)Math.Clamp(value, 0, int.MaxValue);
    }
}
