using KvStore.Client;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Tops;

namespace KvStore.Ctl;

/// <summary>
/// Asks every member for its `top` report: first the given endpoints, then the other members' advertised URLs. It keeps
/// its connections, and the previous report to measure growth. Thread-safe.
/// </summary>
internal sealed class TopGatherer(Invocation call) : IDisposable
{
    private readonly Lock _lock = new();
    private readonly Dictionary<string, KvClient> _clients = new(StringComparer.Ordinal);
    private volatile TopReport? _previous;

    /// <exception cref="CtlException">The query is invalid, or the server has no Top service.</exception>
    /// <exception cref="GrpcException">No given endpoint answered.</exception>
    public async Task<TopReport> GatherAsync(TopQuery query, CancellationToken cancellationToken)
    {
        var request = query.ToRequest();
        var given = await Task.WhenAll(
            call.ClientOptions.Endpoints.Distinct().Select(endpoint => AskAsync([endpoint], request, cancellationToken))
        );
        cancellationToken.ThrowIfCancellationRequested();
        var answers = given.Select(static asked => asked.Answer).OfType<TopResponse>().ToList();
        // If no endpoint answered, throw a refusal rather than a timeout, because it says more.
        var newest = answers.MaxBy(static answer => answer.Header.Revision)
            ?? throw given
                .Select(static asked => asked.Failure)
                .MinBy(static failure => failure is GrpcException { Code: StatusCode.DeadlineExceeded })!;
        if (answers.Exists(answer => answer.Header.ClusterId != newest.Header.ClusterId))
            throw CtlException.BadArguments(
                "the endpoints belong to different clusters; give only endpoints of one cluster"
            );

        var addresses = new MemberAddresses(call.ClientOptions.Endpoints);
        // A member without client URLs has never run.
        var members = await Task.WhenAll(
            newest
                .Members.Where(member => member.ClientURLs.Count > 0 || member.ID == newest.Header.MemberId)
                .OrderBy(static member => member.Name, StringComparer.Ordinal)
                .Select(member => FindAsync(member, UrlsOf(member), given, request, cancellationToken))
        );
        cancellationToken.ThrowIfCancellationRequested();
        if (members.All(static member => member.Answer is null))
            throw CtlException.Failure("the endpoint was removed from its cluster; give the endpoint of a member");
        var report = new TopReport(query, call.Environment.Time.GetUtcNow(), members, _previous);
        _previous = report;
        return report;

        string[] UrlsOf(Member member) => addresses.Advertised(member, newest.Members);
    }

    public void Dispose()
    {
        lock (_lock)
        {
            foreach (var client in _clients.Values)
                client.Dispose();
        }
    }

    private async Task<TopMember> FindAsync(
        Member member,
        string[] urls,
        TopMember[] given,
        TopRequest request,
        CancellationToken cancellationToken
    )
    {
        var found = given.FirstOrDefault(asked => asked.Answer?.Header.MemberId == member.ID)
            ?? given.FirstOrDefault(asked =>
                asked.Answer is null
                && urls.Any(url => MemberAddresses.IsSame(MemberAddresses.TryParse(asked.Endpoint), url))
            )
            ?? await AskAdvertisedAsync(member, urls, request, cancellationToken);
        if (found.Answer is { } answer && answer.Header.MemberId != member.ID)
            found = found with
            {
                Answer = null,
                Failure = CtlException.Failure("another member answers at its URL; add its own address to --endpoints"),
            };
        return found with { Id = member.ID, Name = member.Name };
    }

    private async Task<TopMember> AskAdvertisedAsync(
        Member member,
        string[] urls,
        TopRequest request,
        CancellationToken cancellationToken
    )
    {
        if (urls.Length > 0)
            return await AskAsync(urls, request, cancellationToken);
        var failure = CtlException.Failure(MemberAddresses.NoneWithTls + "; add its address to --endpoints");
        return new TopMember(string.Join(',', member.ClientURLs)) { Failure = failure };
    }

    private async Task<TopMember> AskAsync(string[] endpoints, TopRequest request, CancellationToken cancellationToken)
    {
        var asked = new TopMember(string.Join(',', endpoints));
        try
        {
            var answer = await ClientOf(asked.Endpoint, endpoints).Maintenance.TopAsync(request, cancellationToken);
            return asked with { Answer = answer, Answered = call.Environment.Time.GetElapsedTime(0) };
        }
        catch (GrpcException refused) when (refused.Code == StatusCode.Unimplemented)
        {
            return asked with
            {
                Failure = new CtlException(
                    ExitCode.BadFeature,
                    "the server does not support top: it is etcd, a gRPC proxy or an older KvStore"
                ),
            };
        }
        catch (Exception failed) when (failed is GrpcException or ArgumentException)
        {
            return asked with { Failure = failed };
        }
    }

    private KvClient ClientOf(string name, string[] endpoints)
    {
        lock (_lock)
        {
            if (!_clients.TryGetValue(name, out var client))
            {
                client = new KvClient(call.ClientOptions with { Endpoints = endpoints });
                _clients[name] = client;
            }

            return client;
        }
    }
}
