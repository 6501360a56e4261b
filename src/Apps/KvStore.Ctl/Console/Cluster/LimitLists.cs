using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Grpc;

namespace KvStore.Ctl;

/// <summary>
/// Reads the per-prefix limits (quotas and rate limits) and their current usage. A cluster has at most a thousand, so
/// the console's page gets all of them.
/// </summary>
internal static class LimitLists
{
    public static async Task<JsonObject> ReadAsync(KvClient client, CancellationToken cancellation)
    {
        try
        {
            var answer = await client.Limits.ListAsync(cancellation);
            return new() { ["limits"] = PageJson.List(answer.Limits, static use => new JsonObject
                {
                    ["prefix"] = use.Limit.Prefix.ToBase64(),
                    ["keys"] = new JsonObject { ["used"] = use.UsedKeys, ["max"] = use.Limit.Keys },
                    ["bytes"] = new JsonObject { ["used"] = use.UsedBytes, ["max"] = use.Limit.Bytes },
                    ["writesPerSecond"] = use.Limit.WritesPerSecond,
                    ["bytesPerSecond"] = use.Limit.BytesPerSecond,
                }) };
        }
        catch (GrpcException refused) when (refused.Code == StatusCode.Unimplemented)
        {
            return new() { ["unavailable"] = "The server has no limits by prefix: it is etcd." };
        }
    }
}
