using KvStore.Platform;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Api.Tests;

/// <summary>Defragment frees the space before it answers, and blocks no other call.</summary>
public sealed class DefragmentTests : IAsyncLifetime
{
    private readonly ApiOptions _options = new()
    {
        Time = TimeProvider.System,
        TickInterval = TimeSpan.FromMilliseconds(10),
    };
    private PendingCalls _calls = null!;
    private ApiHost _host = null!;

    public async ValueTask InitializeAsync()
    {
        _calls = new PendingCalls(_options);
        _host = await ApiHost.ServeAsync(new InstantNode(_calls), _calls, _options);
    }

    public async ValueTask DisposeAsync() => await _host.DisposeAsync();

    [Fact]
    public async Task Calls_WhileTheStoreIsMerged_AreAnswered()
    {
        using var merged = new ManualResetEventSlim();
        var begun = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var merges = 0;
        _host.Member.Merging = () =>
        {
            Interlocked.Increment(ref merges).Should().Be(1);
            begun.TrySetResult();
            merged.Wait(Timeouts.Shorter);
            Interlocked.Decrement(ref merges);
        };
        Task[] calls = [DefragmentAsync(), DefragmentAsync(), DefragmentAsync()];
        await begun.Task.WaitAsync(Timeouts.Shorter);
        await _host.CallAsync<PutResponse>("KV/Put", KvServiceTests.Put("k", "v"));
        calls.Should().NotContain(call => call.IsCompleted);
        merged.Set();
        await Task.WhenAll(calls).WaitAsync(Timeouts.Shorter);
    }

    [Theory]
    [InlineData(
        StorageFailure.NoSpace,
        "ResourceExhausted: kvstore: not enough free disk space to defragment this member: the disk"
    )]
    [InlineData(StorageFailure.Io, "Internal: kvstore: defragmenting this member failed: the disk")]
    public async Task Failure_OfTheMerge_IsSaid(StorageFailure failure, string status)
    {
        _host.Member.Merging = () => throw new StorageException(failure, "the disk");
        (await _host.RefusalAsync("Maintenance/Defragment", new DefragmentRequest())).Should().Be(status);
        _host.Member.Merging = static () => { };
        await DefragmentAsync();
    }

    [Fact]
    public async Task UnexpectedFailure_OfTheMerge_EndsOnlyItsCall()
    {
        _host.Member.Merging = static () => throw new InvalidOperationException("a bug");
        (await _host.RefusalAsync("Maintenance/Defragment", new DefragmentRequest(), timeout: Timeouts.Shorter))
            .Should()
            .Be("Internal: kvstore: defragmenting this member failed: a bug");
        _host.Member.Merging = static () => { };
        await DefragmentAsync();
    }

    [Fact]
    public async Task Stop_OfTheMember_DoesNotWaitForTheMerge()
    {
        using var merged = new ManualResetEventSlim();
        var begun = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _host.Member.Merging = () =>
        {
            begun.TrySetResult();
            merged.Wait(Timeouts.Shorter);
        };
        var refusal = _host.RefusalAsync("Maintenance/Defragment", new DefragmentRequest());
        await begun.Task.WaitAsync(Timeouts.Shorter);
        _calls.EndProlonged();
        (await refusal.WaitAsync(Timeouts.Shorter)).Should().Be("Unavailable: etcdserver: server stopped");
        merged.Set();
    }

    /// <summary>
    /// Scripts usually compact and then defragment at once. The compacted data is gone when the second call returns.
    /// </summary>
    [Fact]
    public async Task AfterACompaction_TheSizeIsThatOfWhatIsLeft()
    {
        var calls = new PendingCalls(_options);
        await using var host = await ApiHost.ServeAsync(new SingleNode(calls), calls, _options);
        // A compaction deletes old key versions in batches, so the test writes more versions than one batch deletes.
        var round = new TxnRequest();
        for (var i = 0; i < 100; i++)
            round.Success.Add(new RequestOp { RequestPut = KvServiceTests.Put($"k{i}", new string('v', 1000)) });
        for (var i = 0; i < 6; i++)
            await host.CallAsync<TxnResponse>("KV/Txn", round);
        var full = await StatusAsync(host);
        full.DbSize.Should().BeGreaterThan(600_000);
        // Old key versions are readable until they are compacted, so DbSizeInUse counts them.
        full.DbSizeInUse.Should().Be(full.DbSize);

        await host.CallAsync<CompactionResponse>(
            "KV/Compact",
            new CompactionRequest { Revision = full.Header.Revision }
        );
        await host.CallAsync<DefragmentResponse>("Maintenance/Defragment", new DefragmentRequest());

        (await StatusAsync(host)).DbSize.Should().BeInRange(100_000, 110_000);
    }

    [Fact]
    public async Task Leases_WithoutKeys_CountForTheSizeAndTheQuota()
    {
        var options = _options with { QuotaBytes = 200 };
        var calls = new PendingCalls(options);
        await using var host = await ApiHost.ServeAsync(new SingleNode(calls), calls, options);
        for (var id = 1; id <= 3; id++)
            await host.CallAsync<LeaseGrantResponse>("Lease/LeaseGrant", new LeaseGrantRequest { ID = id, TTL = 3600 });
        (await StatusAsync(host)).DbSize.Should().Be(3 * 64);
        (await host.RefusalAsync("Lease/LeaseGrant", new LeaseGrantRequest { TTL = 3600 }))
            .Should()
            .Be("ResourceExhausted: etcdserver: mvcc: database space exceeded");

        await host.CallAsync<LeaseRevokeResponse>("Lease/LeaseRevoke", new LeaseRevokeRequest { ID = 1 });
        (await StatusAsync(host)).DbSizeInUse.Should().Be(2 * 64);
    }

    [Theory]
    [InlineData(0, 2147483648)]
    [InlineData(-1, -1)]
    [InlineData(64_000_000, 64_000_000)]
    public async Task Quota_IsPublishedAsByEtcd(long given, long published)
    {
        var options = _options with { QuotaBytes = given };
        var calls = new PendingCalls(options);
        await using var host = await ApiHost.ServeAsync(new InstantNode(calls), calls, options);
        (await StatusAsync(host)).DbSizeQuota.Should().Be(published);
    }

    private static Task<StatusResponse> StatusAsync(ApiHost host) =>
        host.CallAsync<StatusResponse>("Maintenance/Status", new StatusRequest());

    private Task<DefragmentResponse> DefragmentAsync() =>
        _host.CallAsync<DefragmentResponse>("Maintenance/Defragment", new DefragmentRequest());
}
