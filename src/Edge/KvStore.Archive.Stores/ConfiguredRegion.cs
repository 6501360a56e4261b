using Amazon.Runtime;

namespace KvStore.Archive.Stores;

/// <summary>
/// Finds the region that the operator has set, as Amazon's command line does: in a variable, or in the profile.
/// </summary>
internal static class ConfiguredRegion
{
    /// <summary>The region for signing requests to stores that have no regions.</summary>
    public const string Default = "us-east-1";

    /// <summary>The configured region, or null. Does not query the instance metadata service.</summary>
    public static string? Find() =>
        Variable("AWS_REGION")
        ?? Variable("AWS_DEFAULT_REGION")
        ?? FallbackRegionFactory.GetRegionEndpoint(includeInstanceMetadata: false)?.SystemName;

    private static string? Variable(string name) =>
        Environment.GetEnvironmentVariable(name) is { Length: > 0 } value ? value : null;
}
