using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// Sends the same seeded requests to etcd 3.5 and KvStore, and compares the answers field by field.
/// KVSTORE_DIFFERENTIAL sets the number of requests (20,000 in the acceptance run), KVSTORE_SEED the seed.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class DifferentialTests
{
    private const int WatchersMax = 60;

    [Fact]
    public async Task RandomRequests_GetEtcdsAnswers()
    {
        var requests = Asked.Requests(1500);
        var seed = Asked.Seed;
        using var folder = new TestFolder();
        using var etcd = ServerProcess.OneMember(Checkout.Etcd, folder.Combine("etcd"));
        using var other = ServerProcess.OneMember(Asked.Program, folder.Combine("other"));
        etcd.Start();
        other.Start();
        await etcd.UntilReadyAsync();
        await other.UntilReadyAsync();
        using var expected = new Peer(etcd.Endpoint);
        using var actual = new Peer(other.Endpoint);
        await using var watches = new WatchPair(expected.Channel, actual.Channel);
        var generator = new RequestGenerator(seed);
        var answered = 0;
        var differences = new Differences();
        for (var i = 0; i < requests; i++)
        {
            var request = generator.Next();
            // The events of a watcher that is still catching up would depend on the timing of the compaction.
            if (request.Message is CompactionRequest)
                await watches.UntilCaughtUpAsync(generator.Revision);
            var (left, leftError) = await expected.AskAsync(request);
            var (right, rightError) = await actual.AskAsync(request);
            var where = $"seed {seed}, request {i}: {request.Path} {request.Message}";
            if (!RefusalComparison.AreEqual(request.Message, leftError, rightError))
                differences.Add(where, leftError, rightError);
            if (left is null || right is null)
                continue;
            answered++;
            generator.Observe(request, left);
            var want = AnswerComparison.Normalize(request.Message, left);
            var got = AnswerComparison.Normalize(request.Message, right);
            if (want != got)
                differences.Add(where, want, got);

            if (i % (requests / WatchersMax) == 0)
            {
                await watches.StepAsync(generator);
            }
        }

        differences.AssertNone();
        generator.HasAskedAll.Should().BeTrue("every kind of request is compared");
        answered.Should().BeGreaterThan(requests / 2, "most requests are valid");
        await watches.CompareAsync(generator, () => PutToBothAsync(expected, actual));
    }

    private static async Task<long> PutToBothAsync(Peer expected, Peer actual)
    {
        var last = new RandomRequest(
            GrpcPaths.Put,
            new PutRequest { Key = ByteString.CopyFromUtf8("k/5") },
            PutResponse.Parser
        );
        var revision = ((PutResponse)(await expected.AskAsync(last)).Response!).Header.Revision;
        ((PutResponse)(await actual.AskAsync(last)).Response!).Header.Revision.Should().Be(revision);
        return revision;
    }
}
