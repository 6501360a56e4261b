using System.Collections.Concurrent;
using KvStore.Client;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>
/// Asks all members for their status at once. One caller at a time.
/// </summary>
internal sealed class MemberSurvey(KvClient client) : IDisposable
{
    private readonly ConcurrentDictionary<string, StatusProbe> _probes = new(StringComparer.Ordinal);
    private readonly MemberAddresses _addresses = new(client.Options.Endpoints);
    private IReadOnlyList<Member> _members = [];

    /// <summary>Why the member list could not be read in the last round, which then used the previous list.</summary>
    public string? ListError { get; private set; }

    public async Task<IReadOnlyList<SurveyedMember>> AskAsync(CancellationToken cancellation)
    {
        var listing = ListAsync(cancellation);
        var replies = await Task.WhenAll(Endpoints().Select(endpoint => AskAsync(endpoint, cancellation)));
        _members = await listing;
        foreach (var reply in replies.Where(static reply => reply.Status is not null))
            _addresses.OnAnswered(reply.Endpoint, reply.Status!.Header.MemberId);
        var added = Endpoints().Except(replies.Select(static reply => reply.Endpoint));
        replies = [.. replies, .. await Task.WhenAll(added.Select(endpoint => AskAsync(endpoint, cancellation)))];
        Close(_probes.Keys.Except(Endpoints()));
        return [.. _members.Select(member => StateOf(member, replies))];
    }

    public void Dispose() => Close(_probes.Keys);

    private async Task<IReadOnlyList<Member>> ListAsync(CancellationToken cancellation)
    {
        try
        {
            var answer = await client.Cluster.ListAsync(new MemberListRequest(), cancellation);
            ListError = null;
            return [.. answer.Members.OrderBy(static member => member.Name, StringComparer.Ordinal)];
        }
        catch (GrpcException failed)
        {
            ListError = PageJson.Error(failed);
            return _members;
        }
    }

    private IEnumerable<string> Endpoints() => client.Options.Endpoints.Union(_members.SelectMany(EndpointsOf));

    private string[] EndpointsOf(Member member) => _addresses.Of(member, _members);

    private Task<StatusReply> AskAsync(string endpoint, CancellationToken cancellation) =>
        _probes.GetOrAdd(endpoint, url => new StatusProbe(url, client.Options)).AskAsync(cancellation);

    private SurveyedMember StateOf(Member member, StatusReply[] replies)
    {
        if (replies.FirstOrDefault(reply => reply.Status?.Header.MemberId == member.ID) is { } own)
            return new(member, own.Endpoint, own.Status, Error: null, IsDenied: false) { Reading = own.Reading };
        var other = replies.FirstOrDefault(reply => EndpointsOf(member).Contains(reply.Endpoint));
        var error = other switch
        {
            _ when ReportedConditions.CatchUpOf(member.ID, replies.Select(static reply => reply.Status)) is not null =>
                "the member serves clients when it has caught up",
            { Failure: { } failure } => PageJson.Error(failure),
            not null => "another member answers at this address",
            _ => member.ClientURLs.Count == 0 ? "the member has not started yet" : MemberAddresses.NoneWithTls,
        };
        return new(
            member,
            other?.Endpoint,
            Status: null,
            error,
            other?.Failure is GrpcException { Code: StatusCode.PermissionDenied }
        );
    }

    private void Close(IEnumerable<string> endpoints)
    {
        foreach (var endpoint in endpoints)
        {
            if (_probes.TryRemove(endpoint, out var unused))
                unused.Dispose();
        }
    }
}

internal sealed record SurveyedMember(
    Member Member,
    string? Endpoint,
    StatusResponse? Status,
    string? Error,
    bool IsDenied
)
{
    public MeterReading? Reading { get; init; }
}
