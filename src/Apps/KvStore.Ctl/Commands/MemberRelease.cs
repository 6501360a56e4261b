using System.Text.Json;
using KvStore.Grpc;
using KvStore.Grpc.Client;

namespace KvStore.Ctl;

/// <summary>
/// Reads a member's release of KvStore from its /version, because etcd's Status message has no field for it.
/// </summary>
internal static class MemberRelease
{
    /// <summary>
    /// Whether to show the release column. Scripts count etcdctl's columns, so without --release only a table on a
    /// terminal gets it.
    /// </summary>
    public static bool IsWanted(Invocation call) =>
        call.Value(EndpointCommands.ReleaseFlag)
        || (
            call.Environment.PrintsToTerminal && ProgramName.Current == ProgramName.Own && call.Printer is TablePrinter
        );

    /// <summary>
    /// Returns the release, one char per byte. Empty if the server names none (etcd), or its port serves only gRPC.
    /// </summary>
    public static async Task<string> ReadAsync(Invocation call, string endpoint)
    {
        var options = call.ClientOptions;
        using var channel = new GrpcChannel(
            GlobalFlags.WithScheme(GoText.ToUnicode(endpoint), options.Tls is not null),
            new GrpcChannelOptions
            {
                Tls = options.Tls,
                ConnectTimeout = options.ConnectTimeout,
                OnTrace = options.OnTrace,
            }
        );
        try
        {
            var text = await channel.GetTextAsync(
                "/version",
                new CallOptions { Timeout = options.CallTimeout },
                call.Stopping
            );
            using var answer = JsonDocument.Parse(text);
            return
                answer.RootElement is { ValueKind: JsonValueKind.Object } versions
                && versions.TryGetProperty("kvstore", out var release)
                ? GoText.Of(release.ToString())
                : "";
        }
        catch (Exception failed) when (failed is GrpcException or JsonException)
        {
            call.Stopping.ThrowIfCancellationRequested();
            call.Errors.Write(
                $"Failed to get the release of endpoint {endpoint} from /version ({GoText.Of(failed.Message)})\n"
            );
            return "";
        }
    }
}
