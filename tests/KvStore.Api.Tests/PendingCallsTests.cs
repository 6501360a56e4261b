using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.StateMachine;
using KvStore.Testing;

namespace KvStore.Api.Tests;

public sealed class PendingCallsTests
{
    private static readonly ApiOptions _options = new() { Time = TimeProvider.System };

    [Fact]
    public async Task Complete_OfAWaitingCall_EndsItOnce()
    {
        using var calls = new PendingCalls(_options);
        var reply = calls.Begin(new RequestId(1));
        calls.IsAwaited(new RequestId(1)).Should().BeTrue();
        calls.Complete(new RequestId(1), new Reply { Revision = new Revision(5) });
        calls.Complete(new RequestId(1), new Reply { Revision = new Revision(6) });
        calls.Fail(new RequestId(1), EtcdErrors.Timeout);
        (await reply).Revision.Value.Should().Be(5);
        calls.Count.Should().Be(0);
        calls.IsAwaited(new RequestId(1)).Should().BeFalse();
    }

    // A member also applies commands for which none of its calls waits: those that another member proposed, and those
    // from before a restart.
    [Fact]
    public void Complete_OfAnUnknownCall_DoesNothing()
    {
        using var calls = new PendingCalls(_options);
        calls.Complete(new RequestId(1), default);
        calls.Count.Should().Be(0);
    }

    [Fact]
    public async Task Calls_ManyAtOnce_EachGetTheirOwnReply()
    {
        using var calls = new PendingCalls(_options);
        var ids = new RequestIds(new MemberId(7), entropy: 12345);
        await Parallel.ForEachAsync(Enumerable.Range(0, 20_000), async (i, _) =>
        {
            var id = ids.Next();
            var reply = calls.Begin(id);
            ThreadPool.UnsafeQueueUserWorkItem(_ => calls.Complete(id, new Reply { Revision = new Revision(i) }), null);
            (await reply).Revision.Value.Should().Be(i);
        });
        calls.Count.Should().Be(0);
    }

    [Fact]
    public async Task Call_WithoutAReply_EndsWithTheServersTimeLimit()
    {
        using var calls = new PendingCalls(new ApiOptions { Time = new HurriedTime() });
        (await calls.Begin(new RequestId(1))).Error.Should().Be(EtcdErrors.Timeout);
    }

    [Fact]
    public async Task Call_ThatWasProlonged_EndsWithItsReplyOrWithTheMember()
    {
        var time = new FakeTimeProvider();
        using var calls = new PendingCalls(new ApiOptions { Time = time });
        var answered = calls.Begin(new RequestId(1));
        var stopped = calls.Begin(new RequestId(2));
        calls.Prolong(new RequestId(1));
        calls.Prolong(new RequestId(2));
        var limited = calls.Begin(new RequestId(3));
        time.Advance(TimeSpan.FromHours(1));
        (await limited).Error.Should().Be(EtcdErrors.Timeout);
        calls.Complete(new RequestId(1), new Reply { Revision = new Revision(5) });
        (await answered).Revision.Value.Should().Be(5);
        calls.EndProlonged();
        (await stopped).Error.Should().Be(EtcdErrors.Stopped);

        var late = calls.Begin(new RequestId(4));
        calls.Prolong(new RequestId(4));
        (await late).Error.Should().Be(EtcdErrors.Stopped);
        calls.Count.Should().Be(0);
    }

    [Fact]
    public void RequestIds_OfTwoMembersAndTwoLives_DoNotMeet()
    {
        var seen = new HashSet<RequestId>();
        foreach (
            var ids in new[]
            {
                new RequestIds(new MemberId(1), 0),
                new RequestIds(new MemberId(2), 0),
                new RequestIds(new MemberId(1), 1UL << 40),
            }
        )
        {
            for (var i = 0; i < 1000; i++)
            {
                var id = ids.Next();
                id.IsNone.Should().BeFalse();
                seen.Add(id).Should().BeTrue();
            }
        }
    }
}
