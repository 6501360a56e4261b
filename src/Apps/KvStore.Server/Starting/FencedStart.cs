using Google.Protobuf;
using KvStore.Node;
using KvStore.PeerTransport;
using KvStore.Platform;
using KvStore.Platform.Linux;
using KvStore.Primitives;

namespace KvStore.Server;

/// <summary>Lets a member with a fenced log ask and answer peers, until <see cref="FencedLog"/> decides.</summary>
internal static class FencedStart
{
    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>Call this before the node gets ticks or peers.</summary>
    /// <exception cref="FencedException">The fence holds.</exception>
    public static async Task WaitAsync(ServerParts parts, KvNode node, CancellationToken stop)
    {
        await parts.Probes.StartAsync(Describe(WaitReasons.Asking));
        while (!node.Status.HasReplayed)
            await Task.Delay(Bootstrap.ReplayPoll, stop);
        var log = node.DirectoryFence.Open(node, new Prng(Entropy.NextSeed()));
        var survey = PeerSurvey.OfInitialCluster(parts.Options);
        survey.FollowsListOf = report => report.Cluster == log.Report.Cluster;
        foreach (var urls in log.Addresses)
            survey.Add(name: "", urls);
        var answers = new EmptyPeer(PeerCallNames.Report, log.Report.ToByteArray, onDialled: static _ => { });
        var listener = await PeerEndpoint.ListenAsync(parts, answers, stop);
        try
        {
            while (true)
            {
                var peers = await survey.AskAllAsync(stop);
                var decision = node.DirectoryFence.Decide(log, peers, node.Now);
                if (decision is StartDecision.Refuse refusal)
                    throw new FencedException(refusal.Reason, refusal.IsRemoved);
                if (decision is not StartDecision.Wait wait)
                    break;
                await parts.Probes.ShowWaitAsync(Describe(wait.Reason), peers);
                await Task.Delay(_pollInterval, stop);
            }

            parts.Logger.Info("the fence has fallen, because no member objects any more");
        }
        finally
        {
            await Listeners.StopAsync(listener);
        }
    }

    private static string Describe(string reason) => $"the member is fenced and waits: {reason}";
}
