using KvStore.Node;
using KvStore.Platform;

namespace KvStore.Ctl;

/// <summary>
/// etcdutl's `migrate` converts a data directory to another version. KvStore has only one storage version, which etcd
/// cannot read. For any other version, the error explains how to move the data.
/// </summary>
internal static class MigrateCommand
{
    /// <summary>The storage version that the server shows in its status.</summary>
    private const string StorageVersion = "3.7";

    private static Flag<bool> ForceFlag =>
        Flag.Boolean("--force", "Has no effect; accepted for scripts written for etcdutl");

    private static Flag<string> TargetFlag =>
        Flag.Text(
            "--target-version",
            "",
            "Target etcd version to migrate contents of data dir. Minimal value 3.5. Format \"X.Y\" for example 3.6."
        );

    public static CtlCommand Definition { get; } =
        new(
            "migrate",
            "Checks the storage version of a data directory, and explains how to move the data to another version",
            "--data-dir {dir} --target-version {X.Y}"
        )
        {
            Example = "--data-dir /var/lib/kvstore --target-version 3.7",
            Flags = () => [DataDirectory.Flag, ForceFlag, TargetFlag, DataDirectory.Timeout, DataDirectory.WalFlag],
            NeedsCluster = false,
            Formats = Formats.Ignored,
            Needs = Needs.Store,
            IsOfEtcdutl = true,
            Run = RunAsync,
        };

    private static async Task RunAsync(Invocation call)
    {
        Required.Check(call, DataDirectory.Flag, TargetFlag);
        var target = Version(call.Value(TargetFlag));
        try
        {
            // As with etcdutl, the server must be stopped.
            await DataDirectory.WithAsync(call, (files, stores, options) =>
                StoppedMember.Read(files, stores, options, _ => true)
            );
        }
        catch (StorageException refused)
        {
            throw CtlException.Failure(GoText.Of(refused.Message));
        }

        if (target != StorageVersion)
        {
            throw CtlException.Failure(
                $"cannot migrate to storage version {GoText.Quote(target)}: KvStore supports only {StorageVersion}; "
                    + "to move the data to another version of etcd, save a snapshot (kvctl snapshot save) and restore it there (etcdutl snapshot restore)"
            );
        }

        call.Errors.Write($"storage version up-to-date: {StorageVersion}\n");
    }

    private static string Version(string text)
    {
        var parts = text.Split('.');
        if (parts.Length != 2)
            throw CtlException.BadArguments($"wrong target version format, expected \"X.Y\", got {GoText.Quote(text)}");
        var numbers = new long[2];
        for (var index = 0; index < 2; index++)
        {
            if (!GoNumbers.TryParseInt64(parts[index], 10, out numbers[index], out var error))
                throw CtlException.BadArguments($"failed to parse target version: {error}");
        }

        var version = $"{numbers[0]}.{numbers[1]}";
        if (numbers[0] < 3 || (numbers[0] == 3 && numbers[1] < 5))
            throw CtlException.BadArguments($"target version {GoText.Quote(version)} not supported. Minimal \"3.5\"");
        return version;
    }
}
