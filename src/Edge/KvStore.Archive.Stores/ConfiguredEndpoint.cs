using Amazon.Runtime;

namespace KvStore.Archive.Stores;

/// <summary>
/// Finds the endpoint that the operator has set for a service: in its own variable, in AWS_ENDPOINT_URL, or in the
/// profile.
/// </summary>
internal static class ConfiguredEndpoint
{
    private static readonly string[] _variables = ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL"];

    /// <summary>
    /// The configured endpoint, or null. The SDK searches only once per config, and forgets the result when a region is
    /// set or looked up.
    /// </summary>
    public static string? Of(ClientConfig config)
    {
        // Unset empty variables: the SDK ends its search at one, and would then send requests to Amazon.
        foreach (
            var variable in _variables.Where(static variable => Environment.GetEnvironmentVariable(variable) is "")
        )
            Environment.SetEnvironmentVariable(variable, null);
        return config.ServiceURL is { Length: > 0 } endpoint ? endpoint : null;
    }

    /// <summary>
    /// Sends a client's requests to the endpoint. As in Go, 0.0.0.0 and [::] mean this machine; .NET would refuse them.
    /// </summary>
    public static void Use(ClientConfig config, string endpoint)
    {
        if (Uri.TryCreate(endpoint, UriKind.Absolute, out var url) && url.Host is "0.0.0.0" or "[::]")
            endpoint = new UriBuilder(url) { Host = "localhost" }
                .Uri
                .AbsoluteUri;
        config.ServiceURL = endpoint;
    }
}
