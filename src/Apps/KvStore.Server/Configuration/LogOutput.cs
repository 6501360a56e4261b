using static KvStore.Server.ServerOptions;

namespace KvStore.Server;

/// <summary>The special values of --log-outputs. Any other value is a file.</summary>
internal static class LogOutput
{
    /// <summary>
    /// Standard error, which systemd writes to its journal. It cannot be combined with other outputs.
    /// </summary>
    public const string Default = "default";

    public const string StandardError = "stderr";

    public const string StandardOutput = "stdout";

    /// <summary>Standard error, which systemd writes to its journal.</summary>
    public const string Journal = "systemd/journal";

    public static bool IsFile(string output) => output is not (Default or StandardError or StandardOutput or Journal);

    public static IReadOnlyList<string> Read(Settings settings)
    {
        switch (settings.Word(LoggerFlag))
        {
            case "zap":
                break;
            case "capnslog":
                throw new ConfigurationException("--logger=capnslog is removed in v3.5");
            case var other:
                throw new ConfigurationException($"unknown logger option \"{other}\"") { Setting = "logger" };
        }

        var outputs = settings.Get(LogOutputsFlag).Select(Plain).Distinct(StringComparer.Ordinal).ToArray();
        if (outputs.Length > 1 && outputs.Contains(Default))
            throw new ConfigurationException("multi logoutput for \"default\" is not supported yet")
            {
                Setting = "log-outputs",
            };
        return outputs.Length == 0 ? [Default] : outputs;
    }

    /// <summary>
    /// Normalizes an output. etcd also accepts file URLs. /dev/stdout and /dev/stderr must not be reopened, because
    /// lines would overwrite each other.
    /// </summary>
    private static string Plain(string output) =>
        output switch
        {
            "/dev/stdout" => StandardOutput,
            "/dev/stderr" => StandardError,
            _ when output.StartsWith("file://", StringComparison.Ordinal)
                    && Uri.TryCreate(output, UriKind.Absolute, out var url) => url.LocalPath,
            _ => output,
        };
}
