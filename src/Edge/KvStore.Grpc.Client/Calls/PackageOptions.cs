using Grpc.Core;
using PackageCallOptions = Grpc.Core.CallOptions;
using PackageChannel = Grpc.Net.Client.GrpcChannel;
using PackageMetadata = Grpc.Core.Metadata;

namespace KvStore.Grpc.Client;

/// <summary>Converts our metadata and options to Grpc.Net.Client's, and back.</summary>
internal static class PackageOptions
{
    private const int OversizeBytesMax = 16 * 1024 * 1024;

    /// <summary>
    /// Creates a Grpc.Net.Client channel. It is never disposed: that would end its calls, and it holds no other
    /// resources.
    /// </summary>
    public static CallInvoker Invoker(
        Uri address,
        HttpMessageHandler handler,
        GrpcChannelOptions options,
        int? answerBytesMax = null
    ) =>
        PackageChannel
            .ForAddress(
                address,
                new()
                {
                    HttpHandler = handler,
                    // Messages that are slightly too large are received, so that the error can contain the length, as
                    // in etcd's client.
                    MaxReceiveMessageSize = answerBytesMax
                        ?? (int)Math.Min(int.MaxValue, (long)options.ReceiveBytesMax + OversizeBytesMax),
                    MaxSendMessageSize = null,
                    // Accept no compressed answers, because even a small one could need any amount of memory.
                    CompressionProviders = [],
                }
            )
            .CreateCallInvoker();

    public static PackageCallOptions Of(CallOptions call, CallDeadline deadline, CancellationToken ending) =>
        new(call.Headers.Count == 0 ? null : Of(call.Headers), deadline.Utc, ending);

    public static Metadata Of(PackageMetadata received)
    {
        var metadata = new Metadata();
        foreach (var entry in received)
        {
            if (!GrpcHeaders.IsReserved(entry.Key))
                metadata.AddReceived(entry.Key, entry.IsBinary ? BinaryMetadata.Encode(entry.ValueBytes) : entry.Value);
        }

        return metadata;
    }

    private static PackageMetadata Of(Metadata headers)
    {
        var metadata = new PackageMetadata();
        foreach (var (name, value) in headers)
        {
            if (
                name.EndsWith(GrpcHeaders.BinarySuffix, StringComparison.Ordinal)
                && BinaryMetadata.TryDecode(value, out var bytes)
            )
                metadata.Add(name, bytes);
            else
                metadata.Add(name, value);
        }

        return metadata;
    }
}
