using Amazon.Runtime;

namespace KvStore.Archive.Stores;

/// <summary>
/// Finds the region that the operator has set, as Amazon's command line does: in a variable, or in the profile.
/// </summary>
internal static class ConfiguredRegion
{
    /// <summary>For signatures at stores that have no regions.</summary>
    public const string Default = "us-east-1";

    /// <summary>Null if there is none. It does not ask the machine's metadata.</summary>
    public static string? Find() =>
        Variable("AWS_REGION")
        ?? Variable("AWS_DEFAULT_REGION")
        ?? FallbackRegionFactory.GetRegionEndpoint(includeInstanceMetadata: false)?.SystemName;

    private static string? Variable(string name) =>
        Environment.GetEnvironmentVariable(name) is { Length: > 0 } value ? value : null;
}
