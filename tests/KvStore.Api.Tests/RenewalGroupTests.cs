using System.Threading.Channels;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Peers;
using KvStore.Testing;

namespace KvStore.Api.Tests;

/// <summary>
/// Tests keep-alives on a follower. The test acts as the leader, and receives each peer call of the follower.
/// </summary>
public sealed class RenewalGroupTests : IAsyncLifetime
{
    private readonly Channel<Question> _questions = Channel.CreateUnbounded<Question>();
    private readonly List<Http2Wire> _wires = [];
    private ApiHost _host = null!;

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        foreach (var wire in _wires)
            wire.Dispose();
        await _host.DisposeAsync();
    }

    [Fact]
    public async Task Renewals_ThatCameTogether_AreOneQuestion_AndAreAnsweredInOrder()
    {
        await StartAsync();
        var wire = await SendAsync(Renewal(1), Renewal(2), Renewal(3));

        (await GroupAsync(1, 2, 3)).Answer(10, 0, 30);

        (await AnswersAsync(wire, 3)).Should().Equal((1, 10), (2, 0), (3, 30));
    }

    /// <summary>
    /// Keep-alives that arrive while the follower awaits the leader's answer to earlier keep-alives need a new peer
    /// call. The leader may have confirmed its leadership before they were sent (L3 in failures.md).
    /// </summary>
    [Fact]
    public async Task Renewals_ThatComeDuringAQuestion_AreNotAnsweredByIt()
    {
        await StartAsync();
        var first = await SendAsync(Renewal(1));
        var asked = await GroupAsync(1);
        var second = await SendAsync(Renewal(2));
        var third = await SendAsync(Renewal(3));

        asked.Answer(10);

        // The test cannot see when the keep-alives for leases 2 and 3 arrive, so the follower may forward them in one
        // peer call or in two.
        for (var answered = 0; answered < 2; )
        {
            var next = await NextAsync();
            answered += next.Leases.Length;
            next.Answer([.. next.Leases.Select(static lease => lease * 10)]);
        }

        (await AnswersAsync(first, 1)).Should().Equal((1, 10));
        (await AnswersAsync(second, 1)).Should().Equal((2, 20));
        (await AnswersAsync(third, 1)).Should().Equal((3, 30));
    }

    [Fact]
    public async Task Renewal_BehindAQuestionWithoutAnswer_IsSentAfterATick()
    {
        await StartAsync(TimeSpan.FromMilliseconds(10));
        await SendAsync(Renewal(1));
        var lost = await GroupAsync(1);

        var later = await SendAsync(Renewal(2));
        (await GroupAsync(2)).Answer(20);

        (await AnswersAsync(later, 1)).Should().Equal((2, 20));
        lost.Answer(10);
    }

    /// <summary>
    /// The follower forwards keep-alives for leases 1 to 3 in one batch, and the leader tells it to resend lease 2
    /// separately. A stream answers in order, so the TTL of lease 3 would be stale by its turn. Lease 3 is therefore
    /// renewed again too.
    /// </summary>
    [Fact]
    public async Task Renewal_ThatMustWait_IsAskedAlone_AndSoAreTheLaterOnesOfItsStream()
    {
        await StartAsync();
        var wire = await SendAsync(Renewal(1), Renewal(2), Renewal(3));

        (await GroupAsync(1, 2, 3)).Answer(10, NodeRequest.KeepAlives.AskAlone, 30);

        (await AnswersAsync(wire, 1)).Should().Equal((1, 10));
        await AnswerAloneAsync(2, ttl: 0);
        await AnswerAloneAsync(3, ttl: 31);
        (await AnswersAsync(wire, 2)).Should().Equal((2, 0), (3, 31));
    }

    [Fact]
    public async Task Group_ThatTheNextLeaderRefuses_IsAskedOneByOne()
    {
        await StartAsync();
        var wire = await SendAsync(Renewal(1), Renewal(2));
        await GroupAsync(1, 2);

        Follow(new MemberId(0xC));

        var repeated = await GroupAsync(1, 2);
        repeated.To.Should().Be(new MemberId(0xC));
        repeated.Reply.SetException(new GrpcException(StatusCode.ResourceExhausted, "too many requests"));
        await AnswerAloneAsync(1, ttl: 10);
        await AnswerAloneAsync(2, ttl: 20);
        (await AnswersAsync(wire, 2)).Should().Equal((1, 10), (2, 20));
    }

    [Fact]
    public async Task Renewal_BeforeAMalformedOne_IsAnswered()
    {
        await StartAsync();
        var wire = await SendAsync(Renewal(1), [0x08], Renewal(3));

        (await GroupAsync(1)).Answer(10);

        (await AnswersAsync(wire, 1)).Should().Equal((1, 10));
        await wire.UntilAnsweredAsync(1).WaitAsync(Timeouts.Shortest);
        _questions.Reader.TryRead(out _).Should().BeFalse();
    }

    private static byte[] Renewal(long lease) => new LeaseKeepAliveRequest { ID = lease }.ToByteArray();

    private static async Task<List<(long Lease, long Ttl)>> AnswersAsync(Http2Wire wire, int count)
    {
        var answers = new List<(long, long)>();
        while (answers.Count < count)
        {
            var answer = LeaseKeepAliveResponse.Parser.ParseFrom(
                (await wire.UntilAsync(Http2Frame.Data).WaitAsync(Timeouts.Shortest)).Payload.AsSpan(5)
            );
            answers.Add((answer.ID, answer.TTL));
        }

        return answers;
    }

    private async Task StartAsync(TimeSpan? tick = null)
    {
        _host = await ApiHost.StartAsync(
            new ApiOptions
            {
                Time = TimeProvider.System,
                TickInterval = tick ?? TimeSpan.FromMinutes(1),
                ElectionTicks = 10_000,
            }
        );
        _host.Peers.AnswerRequest = (to, method, request) =>
        {
            var question = new Question(to, method, request, new(TaskCreationOptions.RunContinuationsAsynchronously));
            _questions.Writer.TryWrite(question);
            return question.Reply.Task;
        };
        Follow(new MemberId(0xB));
    }

    private void Follow(MemberId leader) =>
        _host.Member.Status = _host.Member.Status with
        {
            Role = NodeRole.Follower,
            Leader = leader,
            Term = new Term(_host.Member.Status.Term.Value + 1),
        };

    /// <summary>Opens a stream, and sends the messages in one frame.</summary>
    private async Task<Http2Wire> SendAsync(params byte[][] messages)
    {
        var wire = await Http2Wire.ConnectAsync(_host.Http.BaseAddress!.Port);
        _wires.Add(wire);
        var data = Http2Wire.Frame(Http2Frame.Data, 0, 1, [.. messages.SelectMany(Http2Wire.Message)]);
        await wire.SendAsync([
            .. Http2Wire.Hello,
            .. Http2Wire.Headers(1, Http2Wire.Head(ApiHost.Path("Lease/LeaseKeepAlive"))),
            .. data,
        ]);
        return wire;
    }

    private Task<Question> NextAsync() => _questions.Reader.ReadAsync().AsTask().WaitAsync(Timeouts.Shortest);

    private async Task<Question> GroupAsync(params long[] leases)
    {
        var question = await NextAsync();
        question.Method.Should().Be("lease/keepalives");
        question.Leases.Should().Equal(leases);
        return question;
    }

    private async Task AnswerAloneAsync(long lease, long ttl)
    {
        var question = await NextAsync();
        (question.Method, LeaseQuestion.Parser.ParseFrom(question.Request).Lease)
            .Should()
            .Be(("lease/keepalive", lease));
        question.Reply.SetResult(new LeaseKeepAliveResponse { ID = lease, TTL = ttl }.ToByteArray());
    }

    private sealed record Question(
        MemberId To,
        string Method,
        byte[] Request,
        TaskCompletionSource<ReadOnlyMemory<byte>> Reply
    )
    {
        public long[] Leases =>
            [.. LeaseQuestions.Parser.ParseFrom(Request).Questions.Select(static question => question.Lease)];

        public void Answer(params long[] ttls) => Reply.SetResult(new LeaseTtls { Ttls = { ttls } }.ToByteArray());
    }
}
