using KvStore.Grpc;
using KvStore.Primitives;
using NSubstitute;
using NSubstitute.ExceptionExtensions;

namespace KvStore.Client.Tests;

/// <summary>
/// Tests whether a failed put with a TTL is retried, and whether its lease is revoked. The client is a mock.
/// </summary>
public sealed class ExpiringPutFailureTests
{
    private readonly IKvClient _client = Substitute.For<IKvClient>();

    [Theory]
    [InlineData(StatusCode.PermissionDenied, 1, 1)]
    [InlineData(StatusCode.Unavailable, 1, 0)]
    [InlineData(StatusCode.DeadlineExceeded, 1, 0)]
    [InlineData(StatusCode.NotFound, 3, 1)]
    public async Task FailedPut_IsRepeatedOrRevoked_OnlyAfterARefusal(StatusCode code, int puts, int revocations)
    {
        var failure = new GrpcException(code, "failed");
        _client.Lease.GrantAsync(TimeSpan.FromMinutes(1)).Returns(new LeaseId(7));
        _client.Kv.PutAsync("key", "value", new PutOptions { Lease = new LeaseId(7) }).ThrowsAsync(failure);

        var thrown = await Awaiting(() => _client.PutAsync("key", "value", TimeSpan.FromMinutes(1)))
            .Should()
            .ThrowAsync<GrpcException>();

        thrown.Which.Should().BeSameAs(failure);
        _client.Kv.ReceivedCalls().Should().HaveCount(puts);
        await _client.Lease.Received(revocations).RevokeAsync(new LeaseId(7));
    }

    [Fact]
    public async Task TimeToLive_OfZero_IsRefused() =>
        await Awaiting(() => _client.PutAsync("key", "value", TimeSpan.Zero))
            .Should()
            .ThrowAsync<ArgumentOutOfRangeException>();
}
