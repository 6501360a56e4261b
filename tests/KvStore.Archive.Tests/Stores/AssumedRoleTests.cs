using Amazon.Runtime;
using Amazon.Runtime.CredentialManagement;
using KvStore.Archive.Stores;
using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>
/// These tests open no socket. They set the process's environment variables, so they do not run in parallel.
/// </summary>
[Collection(nameof(ProcessVariables))]
public sealed class AssumedRoleTests : IDisposable
{
    internal const string Sso =
        "sso_start_url = http://127.0.0.1:1\nsso_region = eu-west-1\nsso_account_id = 1\nsso_role_name = a";

    private const string Sts = "http://127.0.0.1:1/";
    private const string AllServices = "http://127.0.0.1:2/";

    private readonly TestFolder _folder = new();
    private readonly FakeAws _aws = new();
    private readonly Dictionary<string, string?> _before = [];

    public AssumedRoleTests()
    {
        foreach (var (name, value) in Minio.Variables)
            Set(name, value);
        Set("AWS_ENDPOINT_URL_STS", Sts);
        Set("AWS_ENDPOINT_URL", AllServices);
        File.WriteAllText(_folder.Combine("token"), "first-token\n");
    }

    public void Dispose()
    {
        foreach (var (name, value) in _before)
            Environment.SetEnvironmentVariable(name, value);
        _folder.Dispose();
    }

    [Theory]
    [InlineData(Sts, null)]
    [InlineData(Sts, "eu-west-1")]
    [InlineData(AllServices, null)]
    [InlineData(AllServices, "eu-west-1")]
    public async Task RoleOfAWebIdentity_IsAssumedAtTheConfiguredEndpoint_AndSignsForTheNextRole(
        string endpoint,
        string? region
    )
    {
        Set("AWS_ENDPOINT_URL_STS", endpoint == Sts ? Sts : null);
        var found = Found(
            new AssumeRoleAWSCredentials(WebIdentity("pod"), "archive", "session", new() { ExternalId = "external" }),
            region
        );

        await found.GetCredentialsAsync();
        var credentials = await found.GetCredentialsAsync();

        credentials.Should().Be(new ImmutableCredentials("key-of-archive", "role-secret", "role-session"));
        _aws.Requests.Should()
            .Equal(
                new AwsRequest(endpoint, null, "pod", "first-token"),
                new AwsRequest(endpoint, "key-of-pod", "archive", "external")
            );
    }

    [Theory]
    [InlineData(null)]
    [InlineData("https://s3.eu-west-1.amazonaws.com")]
    public async Task WithoutAnEndpoint_StsIsThatOfTheRegion(string? store)
    {
        Set("AWS_ENDPOINT_URL_STS", null);
        Set("AWS_ENDPOINT_URL", null);

        await Found(WebIdentity("pod"), "eu-west-1", store).GetCredentialsAsync();

        _aws.Requests.Should().ContainSingle().Which.Address.Should().Be("https://sts.eu-west-1.amazonaws.com/");
    }

    [Theory]
    [InlineData("https://minio.invalid:9000")]
    [InlineData("https://s3.amazonaws.com.invalid")]
    public async Task StoreThatIsNotAmazons_NeedsANamedSts(string store)
    {
        await Found(WebIdentity("pod"), store: store).GetCredentialsAsync();
        Set("AWS_ENDPOINT_URL_STS", null);
        Set("AWS_ENDPOINT_URL", null);

        await Found(WebIdentity("pod"), store: store)
            .Awaiting(found => found.GetCredentialsAsync())
            .Should()
            .ThrowAsync<AmazonClientException>()
            .WithMessage("cannot assume the role pod: *set AWS_ENDPOINT_URL_STS");

        _aws.Requests.Should().ContainSingle().Which.Address.Should().Be(Sts);
    }

    [Fact]
    public async Task EmptyVariableOfAService_DoesNotHideTheEndpointOfAll()
    {
        Set("AWS_ENDPOINT_URL_STS", "");
        await Found(WebIdentity("pod")).GetCredentialsAsync();
        Set("AWS_ENDPOINT_URL_S3", "");
        var bucket = S3ArchiveStore.Configure((ArchiveUrl.OfBucket)ArchiveUrl.Parse("s3://bucket?region=eu-west-1"));

        new[] { _aws.Requests.Single().Address, bucket.ServiceURL }.Should().Equal(AllServices, AllServices);
    }

    [Theory]
    [InlineData(Sso, "*SSO or MFA are not supported*--profile default *")]
    [InlineData(
        "role_arn = a\nsource_profile = other\n[other]\n" + Sso,
        "*SSO or MFA are not supported*--profile other *"
    )]
    [InlineData("role_arn = a\nsource_profile = user\nmfa_serial = 1", "*SSO or MFA are not supported*")]
    [InlineData("role_arn = a\nsource_profile = nobody", "the source_profile of the profile default does not exist")]
    [InlineData(
        "role_arn = a\nweb_identity_token_file = token",
        "web_identity_token_file of the profile default must be an absolute path"
    )]
    public void ProfileThatCannotBeUsed_IsRefused_UnlessAnEarlierSourceIsSet(string profile, string message)
    {
        File.WriteAllText(
            _folder.Combine("credentials"),
            $"[default]\n{profile}\n[user]\naws_access_key_id = a\naws_secret_access_key = b\n"
        );
        var check = () => CredentialSearch.CheckFirstSource(new SharedCredentialsFile(_folder.Combine("credentials")));
        Set("AWS_PROFILE", null);
        Set("AWS_ROLE_ARN", "pod");
        Set("AWS_WEB_IDENTITY_TOKEN_FILE", "token");
        check.Should().NotThrow("there are keys");

        Set("AWS_ACCESS_KEY_ID", "");
        check
            .Should()
            .Throw<AmazonClientException>()
            .WithMessage("AWS_WEB_IDENTITY_TOKEN_FILE must be an absolute path");
        Set("AWS_WEB_IDENTITY_TOKEN_FILE", _folder.Combine("token"));
        check.Should().NotThrow();
        Set("AWS_WEB_IDENTITY_TOKEN_FILE", null);
        check.Should().Throw<AmazonClientException>().WithMessage(message);
        Set("AWS_PROFILE", "user");
        check.Should().NotThrow();
    }

    [Fact]
    public async Task CredentialsThatSoonExpire_AreRenewedWithTheFilesNewToken()
    {
        _aws.Lifetime = TimeSpan.FromMinutes(4);
        var found = Found(WebIdentity("pod"));
        await found.GetCredentialsAsync();
        await File.WriteAllTextAsync(_folder.Combine("token"), "second-token");

        await found.GetCredentialsAsync();

        await Until.TrueAsync("a renewal", () => Task.FromResult(_aws.Requests.Count == 2));
        _aws.Requests.Select(request => request.Proof).Should().Equal("first-token", "second-token");
    }

    [Fact]
    public async Task Refusal_NamesTheRoleAndTheHost_AndNotTheToken() =>
        await Found(WebIdentity("forbidden"))
            .Awaiting(found => found.GetCredentialsAsync())
            .Should()
            .ThrowAsync<AmazonClientException>()
            .Where(failed =>
                failed.Message == "cannot assume the role forbidden at 127.0.0.1:1: status 403, AccessDenied: ***"
            );

    private AssumeRoleWithWebIdentityCredentials WebIdentity(string role) =>
        new(_folder.Combine("token"), role, "session");

    private FoundCredentials Found(AWSCredentials credentials, string? region = null, string? store = null) =>
        new(() => Task.FromResult(credentials), new TokenService(region, store, _aws), new Secrets());

    private void Set(string name, string? value)
    {
        _before.TryAdd(name, Environment.GetEnvironmentVariable(name));
        Environment.SetEnvironmentVariable(name, value);
    }
}

[CollectionDefinition(nameof(ProcessVariables), DisableParallelization = true)]
public sealed class ProcessVariables;
