using KvStore.Node;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Server.Tests;

public sealed class QuorumLogTests
{
    private static readonly NodeStatus _leaderless = new()
    {
        Cluster = new ClusterId(1),
        Self = new MemberId(1),
        Members =
        [
            MemberOf(1, "a"),
            MemberOf(2, "b"),
            MemberOf(3, ""),
            MemberOf(4, "learner") with
            {
                IsLearner = true,
            },
        ],
    };

    private readonly LoggedLines _lines = new();

    [Fact]
    public void NoLeader_IsLoggedAfterThreeElectionTimeouts_AndRepeatedUntilThereIsOne()
    {
        var log = new QuorumLog(_lines.Logger, TimeSpan.FromSeconds(1), static _ => null);
        var logged = new List<int>();
        for (var second = 0; second < 70; second++)
        {
            log.OnTick(
                At(second),
                second is >= 40 and < 60 ? _leaderless with { Leader = new MemberId(2) } : _leaderless
            );
            logged.AddRange(Enumerable.Repeat(second, _lines.Take().Length));
        }

        logged.Should().Equal(3, 18, 33, 63);
    }

    [Theory]
    [InlineData(4, "no quorum:", "[\"b=http://m2:2380\",\"3=http://m3:2380\"]", 1)]
    [InlineData(2, "no leader, although", "[\"3=http://m3:2380\"]", 2)]
    public void Line_NamesTheMissingVoters(int connected, string message, string missing, int reachable)
    {
        var log = new QuorumLog(_lines.Logger, TimeSpan.FromSeconds(1), member =>
            member.Value == (ulong)connected ? TimeSpan.Zero : null
        );
        log.OnTick(At(0), _leaderless);
        log.OnTick(At(3), _leaderless);
        _lines
            .Take()
            .Should()
            .ContainSingle()
            .Which.Should()
            .ContainAll(message, $"\"missing\":{missing}", $"\"reachable-voters\":{reachable}", "\"needed-voters\":2");
    }

    [Fact]
    public void Voter_ThatIsConnectedButSilent_IsMissing()
    {
        var log = new QuorumLog(_lines.Logger, TimeSpan.FromSeconds(1), static _ => TimeSpan.FromHours(1));
        log.OnTick(At(0), _leaderless);
        log.OnProbeAnswered(new MemberId(2), At(0));
        log.OnProbeAnswered(new MemberId(3), At(8));
        log.OnTick(At(11), _leaderless);
        _lines.Take().Should().ContainSingle().Which.Should().Contain("\"missing\":[\"b=http://m2:2380\"]");
    }

    private static Instant At(int second) => new(second * TimeSpan.TicksPerSecond);

    private static Member MemberOf(ulong id, string name) =>
        new()
        {
            Id = new MemberId(id),
            Name = name,
            PeerUrls = [$"http://m{id}:2380"],
        };
}
