using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>Services on the member's own machine, which has a proxy for its way out.</summary>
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

    [Fact]
    public async Task Credentials_FromThisMachine_AvoidTheProxy_WhoseRefusalNamesIt()
    {
        const string Keys =
            """{"AccessKeyId":"id","SecretAccessKey":"key","Token":"t","Expiration":"2999-01-01T00:00:00Z"}""";
        using var folder = new TestFolder();
        using var service = new FakeBucket(static _ => new BucketAnswer(200, Keys, "application/json"));
        using var proxy = new FakeBucket(static _ => new BucketAnswer(403, "no", "text/html"));
        var proxyAddress = proxy.Url.Split("endpoint=http://")[1];
        var variables = new Dictionary<string, string>(Minio.Variables)
        {
            ["AWS_ACCESS_KEY_ID"] = "",
            ["AWS_SECRET_ACCESS_KEY"] = "",
            ["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = service.Url.Split("endpoint=")[1],
            ["AWS_CONTAINER_AUTHORIZATION_TOKEN"] = "the-token",
            ["http_proxy"] = $"http://somebody:canary@{proxyAddress}",
            ["no_proxy"] = "*",
        };
        const string Url = "s3://bucket/p?region=here&endpoint=http://store.invalid";
        using var member = ServerProcess
            .OneMember(Checkout.Server, folder.Combine("data"), "--archive-url", Url)
            .In(variables);

        member.Start();
        var hint = $"through the proxy {proxyAddress}; to connect directly, add store.invalid to NO_PROXY";
        await Until.TrueAsync(
            () => member.Process.Errors.Contains(hint, StringComparison.Ordinal),
            details: () => member.Process.Errors
        );

        service.Requests.Should().NotBeEmpty();
        proxy.Requests.Should().OnlyContain(static request => request.Headers["Host"] == "store.invalid");
        member.Process.Errors.Should().NotContain("canary");
    }

    /// <summary>Only the addresses are judged; nothing connects to them.</summary>
    [Theory]
    [InlineData("http://127.0.0.53:1", true)]
    [InlineData("http://[::1]", true)]
    [InlineData("http://169.254.170.23", true)]
    [InlineData("http://[fd00:ec2::23]", true)]
    [InlineData("http://[fd00:1::23]", false)]
    [InlineData("http://192.0.2.1", false)]
    [InlineData("https://localhost.example", false)]
    public void Address_IsOnThisMachine_IfNoRouterForwardsIt(string url, bool isLocal) =>
        Stores.OutboundProxy.IsOnThisMachine(new Uri(url)).Should().Be(isLocal);
}
