using KvStore.Node;
using KvStore.Platform.Linux;
using KvStore.Protocol.Identities;

namespace KvStore.Ctl;

/// <summary>Lifts the fence of a data directory (ADR 0077). A member that still objects raises it again.</summary>
internal static class MemberTrustCommand
{
    public static CtlCommand Definition { get; } =
        new(
            "trust",
            "Lets the stopped member on this machine start with a data directory that was refused (KvStore only)"
        )
        {
            Example = "--data-dir /var/lib/kvstore",
            Flags = () => [MemberMachineCommands.Directory, DataDirectory.Flag, DataDirectory.WalFlag, Outcome.DryRun],
            Formats = Formats.Ignored,
            NeedsCluster = false,
            Needs = Needs.Linux,
            Run = Outcome.Of(Run),
        };

    private static Outcome Run(Invocation call)
    {
        call.RequireArguments(0, "member trust takes no argument; name a data directory with --data-dir");
        var given = LocalMember.Settings(call)?.Directories ?? LocalMember.GivenDirectories(call);
        if (!Directory.Exists(given.DataDirectory))
            throw Outcome.Refusal($"there is no directory {given.DataDirectory}");
        var files = new OsFileSystem();
        using var locks = LocalMember.Hold(files, given);
        var withLog = new IdentityFile(files, given);
        var withoutLog = IdentityFile.WithoutLog(files, given);
        var identity = withLog.Read();
        if ((identity?.Fence ?? withoutLog.Read()?.Fence) is not { } fence)
            return Outcome.Unchanged($"{given.DataDirectory} is not fenced");

        call.Errors.Write(GoText.Of($"refused because: {TopText.Printable(fence.Reason)}\n"));
        call.Errors.Write("warning: if this member takes part, the cluster can lose acknowledged writes\n");
        if (!Outcome.IsDryRun(call))
        {
            withoutLog.Delete();
            if (identity?.Fence is not null)
                WriteWithoutFence(withLog.Path, identity);
        }

        return Outcome.Changed($"the fence of {given.DataDirectory}; a member that still objects raises it again");
    }

    /// <summary>
    /// The file keeps its owner, because root runs this command, and the member's user reads the file.
    /// </summary>
    private static void WriteWithoutFence(string path, Introduction identity)
    {
        identity.Fence = null;
        FileOwner? owner = Environment.IsPrivilegedProcess ? FileOwner.Of(path) : null;
        SmallFiles.Replace(path, IdentityFile.Encode(identity), SmallFiles.Private, owner);
    }
}
