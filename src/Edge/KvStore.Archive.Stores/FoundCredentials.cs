using Amazon.Runtime;

namespace KvStore.Archive.Stores;

/// <summary>
/// The credentials that the SDK's search finds, with each role replaced by an <see cref="AssumedRole"/>. Any thread.
/// </summary>
/// <remarks>
/// The SDK's own roles load their STS client by reflection, which a native program cannot do. A client from its
/// registry of runtime dependencies does not get the signing credentials. <paramref name="search"/> returns the same
/// object until the environment or a profile changes. <paramref name="secrets"/> gets all credentials before their use.
/// </remarks>
internal sealed class FoundCredentials(Func<Task<AWSCredentials>> search, TokenService tokens, Secrets secrets)
    : AWSCredentials
{
    private volatile Replacement? _last;

    public override ImmutableCredentials GetCredentials() => GetCredentialsAsync().GetAwaiter().GetResult();

    public override async Task<ImmutableCredentials> GetCredentialsAsync()
    {
        var found = await search();
        if (_last is not { } last || !ReferenceEquals(last.Found, found))
        {
            last = new Replacement(found, Replace(found));
            _last = last;
        }
        return secrets.Note(await last.Used.GetCredentialsAsync());
    }

    private AWSCredentials Replace(AWSCredentials found) =>
        found switch
        {
            AssumeRoleWithWebIdentityCredentials identity => AssumedRole.OfWebIdentity(identity, tokens, secrets),
            AssumeRoleAWSCredentials role => AssumedRole.OfSource(
                role,
                Replace(role.SourceCredentials),
                tokens,
                secrets
            ),
            _ => found,
        };

    private sealed record Replacement(AWSCredentials Found, AWSCredentials Used);
}
