using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;

namespace KvStore.Load;

/// <summary>
/// Reads all keys of a resource at one revision: with RangeStream, or in pages once the cluster has answered
/// `Unimplemented`. Thread-safe.
/// </summary>
internal sealed class ResourceLister(ServerLink link, KubernetesPlan plan)
{
    /// <summary>The largest page that an API server asks for.</summary>
    private const int PageKeys = 10_000;

    /// <summary>
    /// The options for one stream or page. They time out after five minutes, when Kubernetes may have compacted the
    /// list's revision.
    /// </summary>
    private readonly CallOptions _options = plan.Options with
    {
        Timeout = TimeSpan.FromMinutes(5),
        Repeat = RepeatRule.Never,
    };

    private volatile bool _usesPages;

    public bool UsesPages => _usesPages;

    /// <summary>
    /// Connects, and probes whether the member supports RangeStream. With TLS, etcd 3.5 may reset the stream if it
    /// refuses an unknown method before the request body arrives. So the probe runs before the load, is sent in one
    /// write, and is retried.
    /// </summary>
    public async Task PrepareAsync(KubernetesResource resource, CancellationToken cancellationToken)
    {
        var noKey = new RangeRequest { Key = resource.Prefix }.ToByteArray();
        var repeated = _options with { Timeout = ServerLink.CallTimeout, Repeat = RepeatRule.IfUnavailable };
        try
        {
            await plan.ListChannels[link.Member]
                .UnaryAsync(RangeStreamWorkload.Path, noKey, repeated, cancellationToken);
        }
        catch (GrpcException failed) when (!cancellationToken.IsCancellationRequested)
        {
            // Other errors are ignored here; if they persist, the lists report them.
            _usesPages = failed.Code == StatusCode.Unimplemented;
        }
    }

    public async Task ListAsync(
        KubernetesResource resource,
        Action<EncodedPair> onPair,
        CancellationToken cancellationToken
    )
    {
        var member = link.Member;
        var request = new RangeRequest { Key = resource.Prefix, RangeEnd = resource.End };
        try
        {
            if (_usesPages || !await TryStreamAsync(plan.ListChannels[member], request, onPair, cancellationToken))
                await PagesAsync(plan.ListChannels[member], request, onPair, cancellationToken);
        }
        catch (GrpcException failed)
        {
            link.OnFailed(member, failed);
            throw;
        }
    }

    private async Task<bool> TryStreamAsync(
        GrpcChannel channel,
        RangeRequest request,
        Action<EncodedPair> onPair,
        CancellationToken cancellationToken
    )
    {
        using var stream = channel.OpenStream(RangeStreamWorkload.Path, _options, cancellationToken);
        // Ignore a failed send: reading the stream then throws with the server's reason.
        await stream
            .WriteAsync(request.ToByteArray(), cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await stream.CompleteAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        try
        {
            while (await stream.MoveNextAsync(cancellationToken))
                Read(EncodedFields.BytesOf(stream.Current.Span, RangeStreamResponse.RangeResponseFieldNumber), onPair);
            return true;
        }
        catch (GrpcException refused) when (refused.Code == StatusCode.Unimplemented)
        {
            _usesPages = true;
            return false;
        }
    }

    private async Task PagesAsync(
        GrpcChannel channel,
        RangeRequest request,
        Action<EncodedPair> onPair,
        CancellationToken cancellationToken
    )
    {
        request.Limit = PageKeys;
        while (true)
        {
            var (revision, next) = await channel.UnaryAsync(
                RangeWorkload.Path,
                request.ToByteArray(),
                page => Read(page.Span, onPair),
                _options,
                cancellationToken
            );
            if (next is null)
                return;
            request.Key = next;
            // Keep the first page's revision: later headers have the store's revision, not the list's.
            if (request.Revision == 0)
                request.Revision = revision;
        }
    }

    /// <summary>
    /// Passes each pair of a page to the callback. Next is the start of the following page, or null after the last
    /// page.
    /// </summary>
    private static (long Revision, ByteString? Next) Read(ReadOnlySpan<byte> answer, Action<EncodedPair> onPair)
    {
        var revision = 0L;
        var hasMore = false;
        EncodedPair last = default;
        for (var fields = new EncodedFields(answer); fields.MoveNext(); )
        {
            if (fields.Field == RangeResponse.KvsFieldNumber)
            {
                last = new EncodedPair(fields.Bytes);
                onPair(last);
            }
            else if (fields.Field == RangeResponse.HeaderFieldNumber)
            {
                revision = EncodedFields.NumberOf(fields.Bytes, ResponseHeader.RevisionFieldNumber);
            }
            else if (fields.Field == RangeResponse.MoreFieldNumber)
            {
                hasMore = fields.Number != 0;
            }
        }

        return (
            revision,
            hasMore && !last.Key.IsEmpty ? UnsafeByteOperations.UnsafeWrap((byte[])[.. last.Key, 0]) : null
        );
    }
}
