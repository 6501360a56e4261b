using KvStore.Api;
using static KvStore.Server.ServerOptions;

namespace KvStore.Server;

internal sealed record AuditSettings(string File, AuditPolicy Policy, bool RefusesCalls, LogRotation Rotation)
{
    /// <summary>
    /// The maximum for the rotation flags (megabytes, files, days). It exceeds any useful value, and prevents
    /// overflows.
    /// </summary>
    private const int NumberMax = 1_000_000;

    public bool IsStandardOutput => NamesStandardOutput(File);

    public static AuditSettings? Read(Settings settings, IReadOnlyList<string> logOutputs)
    {
        var file = settings.Get(AuditLogFlag);
        var policy = settings.Get(AuditPolicyFileFlag);
        var refusesCalls = settings.Word(AuditLogOnFailureFlag) switch
        {
            "drop" => false,
            "refuse" => true,
            _ => throw settings.Invalid(AuditLogOnFailureFlag, "expected drop or refuse"),
        };
        var rotation = new LogRotation
        {
            FileBytesMax = Number(settings, AuditLogMaxSizeFlag, least: 1) * 1024L * 1024,
            BackupsMax = Number(settings, AuditLogMaxBackupFlag, least: 0),
            AgeDaysMax = Number(settings, AuditLogMaxAgeFlag, least: 0),
            Compresses = settings.Get(AuditLogCompressFlag),
        };
        if (file.Length == 0)
        {
            // Refuse these flags without --audit-log: the operator would believe that calls are recorded.
            var flag =
                policy.Length > 0 ? AuditPolicyFileFlag
                : refusesCalls ? AuditLogOnFailureFlag
                : null;
            if (flag is null)
                return null;
            throw new ConfigurationException($"--{flag.Name} has no effect without --audit-log; set both or neither")
            {
                Setting = flag.Name,
            };
        }

        if (NamesStandardOutput(file) && logOutputs.Any(static output => output != "-" && NamesStandardOutput(output)))
            throw settings.Invalid(
                AuditLogFlag,
                "--log-outputs names standard output too, and the lines would mix; log to stderr"
            );
        var isFileOrOutput = NamesStandardOutput(file) || LogOutput.IsFile(file);
        if (!isFileOrOutput || file.Contains('\0', StringComparison.Ordinal))
            throw settings.Invalid(AuditLogFlag, "expected the path of a file, or stdout");
        var otherFiles = logOutputs.Append(policy).Where(static other => other.Length > 0);
        if (otherFiles.Any(other => Path.GetFullPath(other) == Path.GetFullPath(file)))
            throw settings.Invalid(
                AuditLogFlag,
                "--log-outputs or --audit-policy-file names the same file; choose another"
            );
        return new AuditSettings(
            file,
            policy.Length == 0 ? AuditPolicy.NoReads : AuditPolicyFile.Read(policy),
            refusesCalls,
            rotation
        );
    }

    /// <summary>
    /// Accepts the spellings of --log-outputs, Kubernetes' --audit-log-path, and many container images.
    /// </summary>
    private static bool NamesStandardOutput(string file) => file is LogOutput.StandardOutput or "-" or "/dev/stdout";

    private static int Number(Settings settings, ServerFlag<long> flag, int least) =>
        settings.Get(flag) is <= NumberMax and var number && number >= least
            ? (int)number
            : throw settings.Invalid(flag, FormattableString.Invariant($"expected {least} to {NumberMax}"));
}
