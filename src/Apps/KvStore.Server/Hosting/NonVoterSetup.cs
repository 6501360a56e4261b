using KvStore.Api;
using KvStore.Platform.Linux;
using Serilog;

namespace KvStore.Server;

/// <summary>Logs when a member without a vote stops serving, and keeps for its next start that its data differs.</summary>
internal static class NonVoterSetup
{
    public static void Attach(NonVoterGuard guard, ServerOptions options, ILogger logger)
    {
        var mark = Path.Combine(NodeSetup.AsGiven(options).MemberDirectory, "differs");
        guard.HasOtherData = File.Exists(mark);
        guard.OnOtherData = () =>
        {
            File.WriteAllText(mark, "The leader has found that this member's data differs from the voters'.\n");
            FileNames.Sync(mark);
        };
        guard.OnChanged = withdrawal =>
        {
            if (withdrawal is null)
                logger.Info("this member serves again");
            else
                logger.Fail(null, "this member has no vote and stops serving, because " + withdrawal.Reason);
        };
    }
}
