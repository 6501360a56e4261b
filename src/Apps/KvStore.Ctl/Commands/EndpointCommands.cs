using System.Diagnostics;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

internal static class EndpointCommands
{
    private static Flag<long> RevFlag =>
        Flag.Integer("--rev", "0", "maximum revision to hash (default: latest revision)");
    public static Flag<bool> ReleaseFlag =>
        Flag.Boolean("--release", "also show which release of KvStore each endpoint runs");

    public static CommandGroup Group { get; } =
        new("endpoint", "Endpoint related commands")
        {
            new CtlCommand("hashkv", "Prints the KV history hash for each endpoint in --endpoints")
            {
                Flags = () => [MemberEndpoints.Cluster, RevFlag],
                Effect = Effect.Reads,
                Run = HashAsync,
            },
            new CtlCommand("health", "Checks the healthiness of endpoints specified in `--endpoints` flag")
            {
                Flags = () => [MemberEndpoints.Cluster],
                Effect = Effect.Reads,
                Run = HealthAsync,
            },
            new CtlCommand("status", "Prints out the status of endpoints specified in `--endpoints` flag")
            {
                Flags = () => [MemberEndpoints.Cluster, ReleaseFlag],
                Effect = Effect.Reads,
                Run = StatusAsync,
            },
        };

    private static async Task StatusAsync(Invocation call)
    {
        var found = new List<EndpointStatus>();
        var failure = await EachAsync(call, "status", async endpoint =>
        {
            using var client = call.ClientOf(GoText.ToUnicode(endpoint));
            var status = await client.Maintenance.StatusAsync(call.Stopping);
            var release = MemberRelease.IsWanted(call) ? await MemberRelease.ReadAsync(call, endpoint) : null;
            found.Add(new EndpointStatus(endpoint, status, release));
        });
        call.Printer.EndpointStatus(found);
        if (failure is not null)
            throw CtlException.Failure("");
    }

    private static async Task HashAsync(Invocation call)
    {
        var request = new HashKVRequest { Revision = call.Value(RevFlag) };
        var found = new List<EndpointHash>();
        var failure = await EachAsync(call, "hash", async endpoint =>
        {
            using var client = call.ClientOf(GoText.ToUnicode(endpoint));
            var hash = await new LongCall(client).RunAsync(call, $"hashing {endpoint}", (sender, ending) =>
                sender.Maintenance.HashKvAsync(request, ending)
            );
            found.Add(new EndpointHash(endpoint, hash));
        });
        call.Printer.EndpointHash(found);
        if (failure is not null)
            throw CtlException.Failure(failure);
    }

    /// <returns>The error of the first endpoint that failed, or null.</returns>
    private static async Task<string?> EachAsync(Invocation call, string what, Func<string, Task> ask)
    {
        string? failure = null;
        // Throws for an empty endpoint list, as etcdctl does here (but not for `endpoint health`).
        _ = call.ClientOptions;
        foreach (var endpoint in await MemberEndpoints.OfAsync(call))
        {
            try
            {
                await ask(endpoint);
            }
            catch (Exception failed) when (failed is GrpcException or ArgumentException)
            {
                failure ??= WordsOf(failed);
                if (failed is GrpcException unanswered && ErrorText.CauseOf(unanswered) is { } cause)
                    call.Errors.Write($"{cause}\n");
                call.Errors.Write($"Failed to get the {what} of endpoint {endpoint} ({WordsOf(failed)})\n");
            }
        }

        return failure;
    }

    private static async Task HealthAsync(Invocation call)
    {
        var endpoints = await MemberEndpoints.OfAsync(call);
        var found = await Task.WhenAll(endpoints.Select(endpoint => CheckAsync(call, endpoint)));
        foreach (var endpoint in found.Where(static endpoint => endpoint.Cause is not null))
            call.Errors.Write($"{endpoint.Cause}\n");
        call.Printer.EndpointHealth(found, call.Errors);
        if (found.Any(endpoint => !endpoint.IsHealthy))
            throw CtlException.Failure("unhealthy cluster");
    }

    private static async Task<EndpointHealth> CheckAsync(Invocation call, string endpoint)
    {
        var started = Stopwatch.GetTimestamp();
        try
        {
            using var client = call.ClientOf(GoText.ToUnicode(endpoint));
            if (await ReadAsync(client, call.Stopping) is { } failed)
                return new EndpointHealth(
                    endpoint,
                    IsHealthy: false,
                    Stopwatch.GetElapsedTime(started),
                    ErrorText.Of(failed),
                    ErrorText.CauseOf(failed)
                );
            var error = await AlarmsAsync(client, call.Stopping);
            return new EndpointHealth(endpoint, error.Length == 0, Stopwatch.GetElapsedTime(started), error);
        }
        catch (ArgumentException unusable)
        {
            return new EndpointHealth(endpoint, IsHealthy: false, Stopwatch.GetElapsedTime(started), WordsOf(unusable));
        }
    }

    /// <summary>
    /// Reads a key, which needs a leader and a quorum. "Permission denied" also proves that they exist. Returns null if
    /// they do, otherwise the error.
    /// </summary>
    private static async Task<GrpcException?> ReadAsync(KvStore.Client.KvClient client, CancellationToken stopping)
    {
        try
        {
            await client.Kv.RangeAsync(new RangeRequest { Key = GoText.ToBytes("health") }, stopping);
            return null;
        }
        catch (GrpcException refused) when (refused.Code == StatusCode.PermissionDenied)
        {
            return null;
        }
        catch (GrpcException failed)
        {
            return failed;
        }
    }

    private static async Task<string> AlarmsAsync(KvStore.Client.KvClient client, CancellationToken stopping)
    {
        try
        {
            var answer = await client.Maintenance.AlarmsAsync(stopping);
            return answer.Alarms.Count == 0
                ? ""
                : "Active Alarm(s): "
                    + string.Concat(answer.Alarms.Select(alarm => SimplePrinter.AlarmName(alarm.Alarm) + " "));
        }
        catch (GrpcException)
        {
            return "Unable to fetch the alarm list";
        }
    }

    /// <summary>The text of a gRPC error, or of the client constructor's error for an invalid endpoint.</summary>
    private static string WordsOf(Exception failed) =>
        failed is GrpcException refused ? ErrorText.Of(refused) : GoText.Of(failed.Message);
}
