using Amazon;
using Amazon.Runtime;
using Amazon.Runtime.Endpoints;
using Amazon.SecurityToken;
using Amazon.SecurityToken.Model;

namespace KvStore.Archive.Stores;

/// <summary>
/// Chooses the endpoint of STS, which hands out the credentials of roles, or refuses to ask Amazon's for another
/// provider's store. The region is that of the archive's URL and the store endpoint that of its bucket, if set. With a
/// null <paramref name="Http"/>, the SDK uses its own connections.
/// </summary>
internal sealed record TokenService(string? Region, string? StoreEndpoint, HttpClientFactory? Http)
{
    private static readonly string[] _amazonsDomains = [".amazonaws.com", ".amazonaws.com.cn"];

    public static string HostOf(AmazonSecurityTokenServiceConfig config) =>
        new Uri(
            config
                .DetermineServiceOperationEndpoint(new ServiceOperationEndpointParameters(new AssumeRoleRequest()))
                .URL
        ).Authority;

    /// <exception cref="AmazonClientException">The store is not Amazon's, and no STS is named.</exception>
    public AmazonSecurityTokenServiceConfig Configure()
    {
        var config = new AmazonSecurityTokenServiceConfig { MaxErrorRetry = 2, HttpClientFactory = Http };
        var region = Region ?? ConfiguredRegion.Find() ?? ConfiguredRegion.Default;
        // Assign the endpoint explicitly: only the setter turns off the SDK's search for a region, which would erase
        // the endpoint and send the request to Amazon.
        if (ConfiguredEndpoint.Of(config) is { } endpoint)
        {
            ConfiguredEndpoint.Use(config, endpoint);
            config.AuthenticationRegion = region;
        }
        else if (StoreEndpoint is null || IsAmazons(new Uri(StoreEndpoint).Host))
            config.RegionEndpoint = RegionEndpoint.GetBySystemName(region);
        else
            throw new AmazonClientException(
                "the store is not Amazon's, so Amazon's STS is not asked; set AWS_ENDPOINT_URL_STS"
            );
        return config;
    }

    private static bool IsAmazons(string host) =>
        Array.Exists(_amazonsDomains, domain => host.EndsWith(domain, StringComparison.Ordinal));
}
