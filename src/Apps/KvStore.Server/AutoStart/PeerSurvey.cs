using System.Collections.Concurrent;
using KvStore.Grpc.Client;
using KvStore.Node;
using KvStore.Protocol.Starts;
using KvStore.StateMachine;

namespace KvStore.Server;

/// <summary>
/// Asks all members that a member without data knows of. The cluster may have changed since --initial-cluster was
/// written, so it also asks the members that the answers list, and those that have dialled this member.
/// </summary>
internal sealed class PeerSurvey(ServerOptions options, IReadOnlyList<string> ownUrls, TlsClientOptions? tls)
{
    /// <summary>Far more than a cluster has members.</summary>
    private const int AddressesMax = 64;

    /// <summary>The name and the sorted URLs of each member, by the text of those URLs.</summary>
    private readonly ConcurrentDictionary<string, (string Name, IReadOnlyList<string> Urls)> _addresses = new(
        StringComparer.Ordinal
    );

    /// <summary>Any thread. An empty name is not known.</summary>
    public void Add(string name, IReadOnlyList<string> urls)
    {
        var ordered = MemberIdentity.Ordered(urls);
        if (ordered.Count == 0 || ordered.SequenceEqual(ownUrls) || _addresses.Count >= AddressesMax)
            return;
        var text = string.Join(',', ordered);
        if (name.Length > 0)
            _addresses[text] = (name, ordered);
        else
            _addresses.TryAdd(text, (text, ordered));
    }

    /// <summary>Asks each address once, also those that this round discovers.</summary>
    public async Task<IReadOnlyList<AskedPeer>> AskAllAsync(CancellationToken stop)
    {
        var timeout = Bootstrap.AnswerTimeout(options);
        var request = new ReportRequest();
        var asked = new HashSet<string>(StringComparer.Ordinal);
        var peers = new List<AskedPeer>();
        while (
            _addresses.Where(entry => asked.Add(entry.Key)).Select(static entry => entry.Value).ToList() is [_, ..] next
        )
        {
            var answers = await Task.WhenAll(
                next.Select(address => ReportInquiry.AskAsync(address.Name, address.Urls, request, tls, timeout, stop))
            );
            peers.AddRange(answers);
            foreach (var member in answers.SelectMany(static peer => peer.Report.Members).Select(Member.Of))
                Add(member.Name, member.PeerUrls);
        }

        return peers;
    }
}
