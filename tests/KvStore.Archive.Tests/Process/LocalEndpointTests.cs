using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>A store on the member's own machine, which has a proxy for its way out.</summary>
[Trait("Tier", "e2e")]
public sealed class LocalEndpointTests
{
    [Theory]
    [InlineData("127.0.0.1")]
    [InlineData("localhost")]
    [InlineData("0.0.0.0")]
    [InlineData("[::]")]
    public async Task Store_OnThisMachine_IsReachedWithoutTheProxy(string host)
    {
        using var folder = new TestFolder();
        using var bucket = new FakeBucket(static _ => BucketAnswer.EmptyList);
        using var proxy = new FakeBucket(static _ => BucketAnswer.EmptyList);
        var url = bucket.Url.Replace("127.0.0.1", host, StringComparison.Ordinal);
        var variables = new Dictionary<string, string>
        {
            ["AWS_ACCESS_KEY_ID"] = Minio.User,
            ["AWS_SECRET_ACCESS_KEY"] = Minio.Password,
            ["http_proxy"] = proxy.Url.Split("endpoint=")[1],
            ["no_proxy"] = "other.invalid",
        };
        using var member = ServerProcess
            .OneMember(Checkout.Server, folder.Combine("data"), "--archive-url", url)
            .In(variables);

        member.Start();
        await Until.TrueAsync(() => !bucket.Requests.IsEmpty || !proxy.Requests.IsEmpty);

        proxy.Requests.Should().BeEmpty();
    }
}
