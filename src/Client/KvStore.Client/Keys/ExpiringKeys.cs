using KvStore.Grpc;
using KvStore.Grpc.Client;

namespace KvStore.Client;

/// <summary>Writes keys that are deleted after some time.</summary>
public static class ExpiringKeys
{
    /// <summary>
    /// How many leases one put tries. A lease expires before its put only if the cluster is interrupted between the
    /// two.
    /// </summary>
    private const int LeasesMax = 3;

    /// <summary>
    /// Sets a key with a new lease, which nobody renews. A later put of the key replaces the time to live. Each lease
    /// stays in the members' memory until it expires, so use a session for a key that you would write again and again.
    /// </summary>
    /// <param name="client">The client.</param>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="timeToLive">
    /// How long the key exists, rounded up to whole seconds. The server may make it longer.
    /// <see cref="Timeout.InfiniteTimeSpan"/>: the key gets no lease.
    /// </param>
    /// <param name="cancellationToken">Ends the wait. The key may or may not be set then.</param>
    /// <exception cref="ArgumentOutOfRangeException">The time to live is zero or negative.</exception>
    /// <exception cref="GrpcException">
    /// The call was refused. With the code unavailable or deadline exceeded, its outcome is unknown.
    /// </exception>
    public static async Task<PutResult> PutAsync(
        this IKvClient client,
        KvBytes key,
        KvBytes value,
        TimeSpan timeToLive,
        CancellationToken cancellationToken = default
    )
    {
        if (timeToLive == Timeout.InfiniteTimeSpan)
            return await client.Kv.PutAsync(key, value, options: null, cancellationToken).ConfigureAwait(false);
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(timeToLive, TimeSpan.Zero);
        for (var leases = 1; ; leases++)
        {
            var lease = await client.Lease.GrantAsync(timeToLive, cancellationToken).ConfigureAwait(false);
            try
            {
                var options = new PutOptions { Lease = lease };
                return await client.Kv.PutAsync(key, value, options, cancellationToken).ConfigureAwait(false);
            }
            catch (GrpcException expired) when (expired.Code == StatusCode.NotFound && leases < LeasesMax)
            {
                // The lease has expired, and the put was refused, so the put can be sent again.
            }
            catch (GrpcException refused) when (!refused.IsOutage())
            {
                // Only the lease of a refused put is revoked. After an unknown outcome, that could delete the key.
                await client
                    .Lease.RevokeAsync(lease, cancellationToken)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                throw;
            }
        }
    }
}
