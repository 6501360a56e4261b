using Google.Protobuf;
using KvStore.Protocol.Etcd;

namespace KvStore.Api.Tests;

/// <summary>Runs the services on a real node, to check that the API and the node work together.</summary>
public sealed class SingleNodeTests : IAsyncLifetime
{
    private ApiHost _host = null!;

    public async ValueTask InitializeAsync()
    {
        var options = new ApiOptions { Time = TimeProvider.System, TickInterval = TimeSpan.FromMilliseconds(10) };
        var calls = new PendingCalls(options);
        _host = await ApiHost.ServeAsync(new SingleNode(calls), calls, options);
    }

    public async ValueTask DisposeAsync() => await _host.DisposeAsync();

    // The very first call waits for the first election.
    [Fact]
    public async Task PutAndRange_OnANewMember_Work()
    {
        var put = await _host.CallAsync<PutResponse>("KV/Put", KvServiceTests.Put("k", "v"));
        put.Header.Revision.Should().Be(2);
        var range = await _host.CallAsync<RangeResponse>(
            "KV/Range",
            new RangeRequest { Key = ByteString.CopyFromUtf8("k") }
        );
        range.Kvs.Single().Value.ToStringUtf8().Should().Be("v");
        var members = await _host.CallAsync<MemberListResponse>(
            "Cluster/MemberList",
            new MemberListRequest { Linearizable = true }
        );
        members.Members.Single().ID.Should().Be(put.Header.MemberId);
    }

    [Fact]
    public async Task ConcurrentPuts_AreEachAnsweredWithTheirOwnRevision()
    {
        var revisions = new System.Collections.Concurrent.ConcurrentBag<long>();
        await Parallel.ForEachAsync(
            Enumerable.Range(0, 500),
            new ParallelOptions { MaxDegreeOfParallelism = 32 },
            async (i, _) =>
            {
                var put = await _host.CallAsync<PutResponse>("KV/Put", KvServiceTests.Put($"k{i % 7}", $"{i}"));
                revisions.Add(put.Header.Revision);
                var read = await _host.CallAsync<RangeResponse>(
                    "KV/Range",
                    new RangeRequest { Key = ByteString.CopyFromUtf8($"k{i % 7}") }
                );
                read.Kvs.Single()
                    .ModRevision.Should()
                    .BeGreaterThanOrEqualTo(put.Header.Revision, "a client reads what was acknowledged to it");
            }
        );
        revisions.Order().Should().Equal(Enumerable.Range(2, 500).Select(revision => (long)revision));
    }

    [Fact]
    public async Task Watch_FromThePastAndLive_SeesEveryPutOnce()
    {
        for (var i = 0; i < 50; i++)
            await _host.CallAsync<PutResponse>("KV/Put", KvServiceTests.Put("k", $"{i}"));
        using var watch = _host.Channel.Duplex<WatchRequest, WatchResponse>(
            ApiHost.Path("Watch/Watch"),
            WatchResponse.Parser
        );
        await watch.WriteAsync(
            new WatchRequest
            {
                CreateRequest = new WatchCreateRequest
                {
                    Key = ByteString.CopyFromUtf8("k"),
                    StartRevision = 2,
                    PrevKv = true,
                },
            }
        );
        var writing = Parallel.ForEachAsync(Enumerable.Range(50, 200), async (i, _) =>
            await _host.CallAsync<PutResponse>("KV/Put", KvServiceTests.Put("k", $"{i}"))
        );
        var seen = new List<Protocol.Mvcc.Event>();
        while (seen.Count < 250)
        {
            (await watch.MoveNextAsync()).Should().BeTrue();
            seen.AddRange(watch.Current.Events);
        }

        await writing;
        seen.Select(e => e.Kv.ModRevision).Should().Equal(Enumerable.Range(2, 250).Select(revision => (long)revision));
        seen[0].PrevKv.Should().BeNull();
        Assert.All(seen.Zip(seen.Skip(1)), pair => pair.Second.PrevKv.Should().Be(pair.First.Kv));
    }

    [Fact]
    public async Task Lease_ExpiresOnItsOwn_AndItsKeyIsDeletedBeforeTheWatchersEyes()
    {
        var lease = await _host.CallAsync<LeaseGrantResponse>("Lease/LeaseGrant", new LeaseGrantRequest { TTL = 3 });
        await _host.CallAsync<PutResponse>(
            "KV/Put",
            new PutRequest { Key = ByteString.CopyFromUtf8("k"), Lease = lease.ID }
        );
        using var keepAlive = _host.Channel.Duplex<LeaseKeepAliveRequest, LeaseKeepAliveResponse>(
            ApiHost.Path("Lease/LeaseKeepAlive"),
            LeaseKeepAliveResponse.Parser
        );
        await keepAlive.WriteAsync(new LeaseKeepAliveRequest { ID = lease.ID });
        (await keepAlive.MoveNextAsync()).Should().BeTrue();
        (keepAlive.Current.ID, keepAlive.Current.TTL).Should().Be((lease.ID, lease.TTL));
        var left = await _host.CallAsync<LeaseTimeToLiveResponse>(
            "Lease/LeaseTimeToLive",
            new LeaseTimeToLiveRequest { ID = lease.ID, Keys = true }
        );
        left.GrantedTTL.Should().Be(lease.TTL);
        left.Keys.Single().ToStringUtf8().Should().Be("k");
        using var watch = _host.Channel.Duplex<WatchRequest, WatchResponse>(
            ApiHost.Path("Watch/Watch"),
            WatchResponse.Parser
        );
        await watch.WriteAsync(
            new WatchRequest
            {
                CreateRequest = new WatchCreateRequest { Key = ByteString.CopyFromUtf8("k"), StartRevision = 3 },
            }
        );
        do (await watch.MoveNextAsync()).Should().BeTrue();
        while (watch.Current.Events.Count == 0);
        watch.Current.Events.Single().Type.Should().Be(Protocol.Mvcc.Event.Types.EventType.Delete);
    }

    [Fact]
    public async Task CompactPhysical_IsAnsweredWhenItIsDone_AndWatchesBelowAreTold()
    {
        for (var i = 0; i < 20; i++)
            await _host.CallAsync<PutResponse>("KV/Put", KvServiceTests.Put("k", $"{i}"));
        await _host.CallAsync<CompactionResponse>(
            "KV/Compact",
            new CompactionRequest { Revision = 10, Physical = true }
        );
        var hash = await _host.CallAsync<HashKVResponse>("Maintenance/HashKV", new HashKVRequest());
        (hash.CompactRevision, hash.HashRevision).Should().Be((10, 21));
        using var watch = _host.Channel.Duplex<WatchRequest, WatchResponse>(
            ApiHost.Path("Watch/Watch"),
            WatchResponse.Parser
        );
        await watch.WriteAsync(
            new WatchRequest
            {
                CreateRequest = new WatchCreateRequest { Key = ByteString.CopyFromUtf8("k"), StartRevision = 5 },
            }
        );
        (await watch.MoveNextAsync()).Should().BeTrue();
        watch.Current.Created.Should().BeTrue();
        (await watch.MoveNextAsync()).Should().BeTrue();
        (watch.Current.Canceled, watch.Current.CompactRevision, watch.Current.Header.Revision)
            .Should()
            .Be((true, 10, 0));
    }

    [Fact]
    public async Task Status_OfARealMember_IsComplete()
    {
        await _host.CallAsync<PutResponse>("KV/Put", KvServiceTests.Put("k", "v"));
        var status = await _host.CallAsync<StatusResponse>("Maintenance/Status", new StatusRequest());
        status.Leader.Should().Be(status.Header.MemberId);
        (status.DbSize > 0 && status.RaftIndex > 0 && status.RaftAppliedIndex > 0 && status.RaftTerm > 0)
            .Should()
            .BeTrue();
        status.Errors.Should().BeEmpty();
    }

    /// <summary>
    /// The stream has etcd's format: the pieces have no header, RemainingBytes counts down to zero, and the last piece
    /// is the SHA-256 of all earlier pieces.
    /// </summary>
    [Fact]
    public async Task Snapshot_IsCountedDownAndEndsWithItsSum()
    {
        for (var i = 0; i < 40; i++)
            await _host.CallAsync<PutResponse>("KV/Put", KvServiceTests.Put($"k{i}", new string('v', 10_000)));
        var pieces = await SnapshotAsync();
        var body = pieces.SkipLast(1).ToList();
        Assert.All(pieces, piece => Assert.Equal((null, "3.7.0"), (piece.Header, piece.Version)));
        Assert.All(body.SkipLast(1), piece => piece.Blob.Length.Should().Be(32 * 1024));
        pieces[^1].RemainingBytes.Should().Be(0UL);
        var left = (ulong)body.Sum(piece => piece.Blob.Length);
        (left is > 400_000 and < 600_000).Should().BeTrue($"{left} bytes");
        foreach (var piece in body)
            piece.RemainingBytes.Should().Be(left -= (ulong)piece.Blob.Length);
        var sum = System.Security.Cryptography.SHA256.HashData(
            body.SelectMany(piece => piece.Blob.ToByteArray()).ToArray()
        );
        pieces[^1].Blob.ToByteArray().Should().Equal(sum);
    }

    /// <summary>
    /// Each snapshot needs a copy of the store, and a member keeps only a few copies at once. So it must release the
    /// copy when a caller cancels the download.
    /// </summary>
    [Fact]
    public async Task Snapshot_AbandonedManyTimes_IsStillServed()
    {
        for (var i = 0; i < 40; i++)
            await _host.CallAsync<PutResponse>("KV/Put", KvServiceTests.Put($"k{i}", new string('v', 100_000)));
        for (var i = 0; i < 12; i++)
        {
            using var stream = _host.Channel.ServerStreaming(
                ApiHost.Path("Maintenance/Snapshot"),
                new SnapshotRequest(),
                SnapshotResponse.Parser
            );
            try
            {
                (await stream.MoveNextAsync()).Should().BeTrue();
            }
            catch (Grpc.GrpcException refused)
                when (refused.Message.Contains("too many requests", StringComparison.Ordinal))
            {
                // The server is still releasing the store copies of the snapshots that were abandoned earlier.
            }
        }

        for (var isServed = false; !isServed; )
        {
            try
            {
                (await SnapshotAsync()).Count.Should().BeGreaterThan(100);
                isServed = true;
            }
            catch (Grpc.GrpcException refused)
                when (refused.Message.Contains("too many requests", StringComparison.Ordinal))
            {
                await Task.Yield();
            }
        }
    }

    private async Task<List<SnapshotResponse>> SnapshotAsync()
    {
        var pieces = new List<SnapshotResponse>();
        using var stream = _host.Channel.ServerStreaming(
            ApiHost.Path("Maintenance/Snapshot"),
            new SnapshotRequest(),
            SnapshotResponse.Parser
        );
        while (await stream.MoveNextAsync())
            pieces.Add(stream.Current);
        return pieces;
    }
}
