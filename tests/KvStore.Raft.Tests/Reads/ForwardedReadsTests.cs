using KvStore.Primitives;

namespace KvStore.Raft.Tests;

public sealed class ForwardedReadsTests
{
    private const ulong Epoch = 77;

    private readonly ForwardedReads _reads = new(
        new RaftOptions
        {
            Self = new MemberId(1),
            PendingReadsMax = 3,
            ReadRetryTicks = 3,
        },
        Epoch
    );

    [Fact]
    public void TryAdd_AtTheLimit_IsRefusedUntilReadsAreAnswered()
    {
        Ask(10, 11);
        (_reads.TryAdd(12), _reads.TryAdd(13), _reads.Count).Should().Be((true, false, 3));
        Answer(Epoch, 1).Should().Equal(10UL, 11UL);
        (_reads.Count, _reads.TryAdd(13)).Should().Be((1, true));
    }

    [Fact]
    public void Answered_ServesTheRequestAndEarlierOnes_ButOnlyOfThisProcess()
    {
        Ask(10);
        Ask(11);
        Ask(12).Should().Be(new ReadToken(Epoch, 3));
        Answer(Epoch + 1, 2).Should().BeEmpty();
        Answer(Epoch, 4).Should().BeEmpty();
        Answer(Epoch, 2).Should().Equal(10UL, 11UL);
        Answer(Epoch, 3).Should().Equal(12UL);
    }

    [Fact]
    public void TryRetry_IsDueEveryThirdTickAfterTheLatestRequest()
    {
        Retries(ticks: 4).Should().NotContain(true);
        Ask(10);
        Retries(ticks: 2).Should().Equal(false, false);
        Ask(11);
        Retries(ticks: 6).Should().Equal(false, false, true, false, false, true);
    }

    [Fact]
    public void Abandon_RefusesEachReadOnce()
    {
        Ask(10);
        _reads.TryAdd(11);
        var refused = new List<ulong>();
        _reads.Abandon(refused);
        _reads.Abandon(refused);
        refused.Should().Equal(10UL, 11UL);
        _reads.Count.Should().Be(0);
    }

    private ReadToken Ask(params ulong[] contexts)
    {
        foreach (var context in contexts)
            _reads.TryAdd(context).Should().BeTrue();
        _reads.TryAsk(out var token).Should().BeTrue();
        return token;
    }

    private ulong[] Answer(ulong epoch, ulong sequence)
    {
        var answers = new List<ReadState>();
        _reads.Answered(new ReadToken(epoch, sequence), new LogIndex(5), answers);
        return [.. answers.Select(answer => answer.Context)];
    }

    private bool[] Retries(int ticks) => [.. Enumerable.Range(0, ticks).Select(tick => _reads.TryRetry(out _))];
}
