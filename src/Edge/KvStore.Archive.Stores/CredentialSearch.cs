using Amazon.Runtime;
using Amazon.Runtime.CredentialManagement;
using Amazon.Runtime.Credentials;

namespace KvStore.Archive.Stores;

/// <summary>
/// Runs the SDK's search for credentials, but first checks the configured source. The SDK would silently skip an
/// unusable source, and fall back to the machine's role.
/// </summary>
internal static class CredentialSearch
{
    public static Task<AWSCredentials> RunAsync()
    {
        CheckFirstSource(new CredentialProfileStoreChain());
        return DefaultAWSCredentialsIdentityResolver.GetCredentialsAsync();
    }

    /// <exception cref="AmazonClientException">The first source that the operator has set cannot be used.</exception>
    internal static void CheckFirstSource(ICredentialProfileSource profiles)
    {
        if (
            Variable("AWS_ACCESS_KEY_ID") is not null
            && (Variable("AWS_SECRET_ACCESS_KEY") ?? Variable("AWS_SECRET_KEY")) is not null
        )
            return;
        if (Variable("AWS_WEB_IDENTITY_TOKEN_FILE") is { } tokenFile && Variable("AWS_ROLE_ARN") is not null)
            CheckTokenFile(tokenFile, "AWS_WEB_IDENTITY_TOKEN_FILE");
        else if (profiles.TryGetProfile(Variable("AWS_PROFILE") ?? "default", out var profile))
            CheckProfile(profile, profiles, seen: []);
    }

    private static void CheckProfile(CredentialProfile profile, ICredentialProfileSource profiles, HashSet<string> seen)
    {
        var options = profile.Options;
        if (
            (options.SsoSession ?? options.SsoStartUrl ?? options.SsoAccountId ?? options.SsoRoleName) is not null
            || options is { RoleArn: not null, MfaSerial: not null }
        )
        {
            throw new AmazonClientException(
                "profiles with SSO or MFA are not supported; "
                    + $"use one with `credential_process = aws configure export-credentials --profile {profile.Name} --format process`"
            );
        }

        if (options.WebIdentityTokenFile is { } tokenFile)
            CheckTokenFile(tokenFile, $"web_identity_token_file of the profile {profile.Name}");
        if (options is not { RoleArn: not null, SourceProfile: { } name } || !seen.Add(name))
            return;
        if (!profiles.TryGetProfile(name, out var source))
            throw new AmazonClientException($"the source_profile of the profile {profile.Name} does not exist");
        CheckProfile(source, profiles, seen);
    }

    private static void CheckTokenFile(string path, string setting)
    {
        if (!Path.IsPathRooted(path))
            throw new AmazonClientException($"{setting} must be an absolute path");
    }

    private static string? Variable(string name) =>
        Environment.GetEnvironmentVariable(name) is { Length: > 0 } value ? value : null;
}
