using Amazon.Runtime;
using Amazon.SecurityToken;
using Amazon.SecurityToken.Model;

namespace KvStore.Archive.Stores;

/// <summary>
/// The temporary credentials of a role. They are renewed in the background before they expire. Any thread.
/// </summary>
internal sealed class AssumedRole : RefreshingAWSCredentials
{
    /// <summary>
    /// The timeout for STS. Shorter than that of a request to the store, so that the error names the role.
    /// </summary>
    private static readonly TimeSpan _answerTimeMax = TimeSpan.FromSeconds(20);

    private readonly string _role;
    private readonly AWSCredentials _signer;
    private readonly TokenService _tokens;
    private readonly Secrets _secrets;
    private readonly Func<IAmazonSecurityTokenService, CancellationToken, Task<Credentials>> _assume;

    private AssumedRole(
        string role,
        AWSCredentials signer,
        TokenService tokens,
        Secrets secrets,
        Func<IAmazonSecurityTokenService, CancellationToken, Task<Credentials>> assume
    )
    {
        _role = role;
        _signer = signer;
        _tokens = tokens;
        _secrets = secrets;
        _assume = assume;
        // Renew this long before expiry: a third of the shortest session that STS gives.
        PreemptExpiryTime = TimeSpan.FromMinutes(5);
    }

    /// <summary>The token's file is read at each renewal, because Kubernetes replaces it.</summary>
    public static AssumedRole OfWebIdentity(
        AssumeRoleWithWebIdentityCredentials found,
        TokenService tokens,
        Secrets secrets
    ) => new(found.RoleArn, new AnonymousAWSCredentials(), tokens, secrets, async (service, limit) =>
        {
            var request = new AssumeRoleWithWebIdentityRequest
            {
                RoleArn = found.RoleArn,
                RoleSessionName = found.RoleSessionName,
                WebIdentityToken = secrets.Note(
                    (await File.ReadAllTextAsync(found.WebIdentityTokenFile, limit)).Trim()
                ),
            };
            return (await service.AssumeRoleWithWebIdentityAsync(request, limit)).Credentials;
        });

    public static AssumedRole OfSource(
        AssumeRoleAWSCredentials found,
        AWSCredentials source,
        TokenService tokens,
        Secrets secrets
    ) => new(found.RoleArn, source, tokens, secrets, async (service, limit) =>
        {
            secrets.Note(await source.GetCredentialsAsync());
            var request = new AssumeRoleRequest
            {
                RoleArn = found.RoleArn,
                RoleSessionName = found.RoleSessionName,
                ExternalId = found.Options.ExternalId,
                DurationSeconds = found.Options.DurationSeconds,
            };
            return (await service.AssumeRoleAsync(request, limit)).Credentials;
        });

    protected override CredentialsRefreshState GenerateNewCredentials() =>
        GenerateNewCredentialsAsync().GetAwaiter().GetResult();

    protected override async Task<CredentialsRefreshState> GenerateNewCredentialsAsync()
    {
        using var limit = new CancellationTokenSource(_answerTimeMax);
        var where = "";
        try
        {
            var config = _tokens.Configure();
            where = " at " + TokenService.HostOf(config);
            using var service = new AmazonSecurityTokenServiceClient(_signer, config);
            var given = await _assume(service, limit.Token);
            if (given is not { AccessKeyId: not null, Expiration: { } end })
                throw new AmazonClientException("the answer has no credentials");
            var credentials = new ImmutableCredentials(given.AccessKeyId, given.SecretAccessKey, given.SessionToken);
            return new CredentialsRefreshState(credentials, end);
        }
        catch (Exception failed) when (failed is not OutOfMemoryException)
        {
            var reason = limit.IsCancellationRequested ? "no answer in time" : FailureText.Of(failed, _secrets);
            throw new AmazonClientException($"cannot assume the role {_role}{where}: {reason}");
        }
    }
}
