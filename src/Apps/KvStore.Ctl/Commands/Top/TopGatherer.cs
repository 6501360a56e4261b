using KvStore.Grpc;
using KvStore.Protocol.Tops;

namespace KvStore.Ctl;

/// <summary>
/// Asks every member for its `top` report. It keeps its connections, and the previous report to measure growth.
/// Thread-safe.
/// </summary>
internal sealed class TopGatherer(Invocation call) : IDisposable
{
    private readonly SemaphoreSlim _turn = new(1);
    private readonly MemberSurvey _survey = new(call.ClientOptions, call.Environment.Time);
    private TopReport? _previous;

    /// <exception cref="CtlException">The query is invalid, or the server has no Top service.</exception>
    /// <exception cref="GrpcException">No given endpoint answered.</exception>
    public async Task<TopReport> GatherAsync(TopQuery query, CancellationToken cancellationToken)
    {
        var request = query.ToRequest();
        await _turn.WaitAsync(cancellationToken);
        try
        {
            var cluster = await _survey.ReadAsync(visit => visit.PollAsync(request, cancellationToken));
            _previous = new TopReport(query, cluster.Now, MembersOf(cluster), _previous);
            return _previous;
        }
        finally
        {
            _turn.Release();
        }
    }

    public void Dispose()
    {
        _survey.Dispose();
        _turn.Dispose();
    }

    private List<TopMember> MembersOf(ExaminedCluster cluster)
    {
        var answers = _survey.Given.Select(static reading => reading.Top).OfType<TopResponse>().ToList();
        if (answers.DistinctBy(static answer => answer.Header.ClusterId).Count() > 1)
            throw CtlException.BadArguments(
                "the endpoints belong to different clusters; give only endpoints of one cluster"
            );
        // A member without client URLs has never run.
        var members = cluster
            .Members.Where(static member => member.Member.ClientURLs.Count > 0 || member.HasAnswered)
            .Select(member => MemberOf(member, MemberVerdict.Of(cluster, member)))
            .ToList();
        if (members.Exists(static member => member.Answer is not null))
            return members;
        if (answers.Count > 0)
            throw CtlException.Failure("the endpoint was removed from its cluster; give the endpoint of a member");
        // Throw a refusal rather than a timeout, because it says more.
        throw _survey
            .Given.Select(FailureOf)
            .MinBy(static failure =>
                failure is not (CtlException or GrpcException { Code: not StatusCode.DeadlineExceeded })
            )!;
    }

    private static TopMember MemberOf(ExaminedMember examined, MemberVerdict verdict)
    {
        var reading = examined.Reading;
        var failure = examined switch
        {
            { OwnReading.Top: not null } => null,
            { OwnReading: { WaitsForStore: false } own } => FailureOf(own),
            { Reading: null or { Id: not null }, HasAnswered: false } => CtlException.Failure(
                $"{verdict.Detail}; add its address to --endpoints"
            ),
            _ => CtlException.Failure(verdict.Detail!),
        };
        return new TopMember(reading?.Name.Text ?? string.Join(',', examined.Member.ClientURLs))
        {
            Id = examined.Member.ID,
            Name = examined.Member.Name,
            Answer = examined.OwnReading?.Top,
            Answered = reading?.TopAnswered ?? default,
            Failure = failure,
            Problem = verdict.Problem,
        };
    }

    private static Exception FailureOf(MemberReading reading) =>
        reading.TopFailure switch
        {
            GrpcException { Code: StatusCode.Unimplemented } => new CtlException(
                ExitCode.BadFeature,
                "the server does not support top: it is etcd or a gRPC proxy"
            ),
            GrpcException { Code: not StatusCode.Canceled } refused => refused,
            _ => new GrpcException(new GrpcStatus(StatusCode.Unavailable, $"{reading.Name.Text}: {reading.Error}")),
        };
}
