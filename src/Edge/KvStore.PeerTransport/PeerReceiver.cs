using System.Collections.Concurrent;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using KvStore.Grpc;
using KvStore.Grpc.Server;
using KvStore.Platform;
using KvStore.Primitives;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using ServerCallContext = Grpc.Core.ServerCallContext;
using ServerServiceDefinition = Grpc.Core.ServerServiceDefinition;

namespace KvStore.PeerTransport;

/// <summary>Checks what other members send, and passes it to the inbox or to the handler of a call. Any thread.</summary>
internal sealed class PeerReceiver(PeerNetwork transport)
{
    // The pause before a frame is offered again to a full inbox. Short, because an append waits behind it; the lane handles thousands of
    // messages in that time.
    private static readonly TimeSpan RoomPause = TimeSpan.FromMilliseconds(1);

    private readonly ConcurrentDictionary<string, (PeerCallHandler Handler, bool IsOpenToStrangers)> _handlers = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<(MemberId From, long Serial), CancellationTokenSource> _open = new();
    private long _serials;

    public void Handle(string method, PeerCallHandler handler, bool openToStrangers)
    {
        if (!_handlers.TryAdd(method, (handler, openToStrangers)))
            throw new ArgumentException($"{method} already has a handler", nameof(method));
    }

    /// <summary>The methods between members, whose messages have no .proto.</summary>
    public ServerServiceDefinition Bind() => ServerServiceDefinition.CreateBuilder()
        .AddMethod(EncodedMethod.Of(PeerMethods.Call), AnswerAsync)
        .AddMethod(EncodedMethod.Of(PeerMethods.Probe), AnswerProbeAsync)
        .Build();

    /// <summary>Ends the streams of a removed member.</summary>
    public void CutOff(MemberId member)
    {
        foreach (var (key, ended) in _open)
        {
            if (key.From == member)
                ended.Cancel();
        }
    }

    /// <summary>Accepts a stream and delivers its frames until one side ends it.</summary>
    public async Task ReceiveAsync(HttpContext http, CancellationToken stopping)
    {
        var upgrade = http.Features.Get<IHttpUpgradeFeature>();
        if (http.Request.Path.Value != PeerMethods.StreamPath || upgrade is not { IsUpgradableRequest: true } || http.Request.Headers.Upgrade != PeerMethods.StreamProtocol)
        {
            http.Response.StatusCode = StatusCodes.Status404NotFound;
            return;
        }

        string? Header(string name) => http.Request.Headers.TryGetValue(name, out var values) && values.Count > 0 ? values[0] : null;
        var remote = http.Connection.RemoteIpAddress is { } address ? new IPEndPoint(address, http.Connection.RemotePort) : null;
        var isChannel = PeerHandshake.TryReadChannel(Header(PeerHandshake.ChannelHeader), out var channel);
        var (refusal, handshake) = await CheckAsync(Header, remote, isCall: false, http.RequestAborted).ConfigureAwait(false);
        if (refusal.IsOK && !isChannel)
            refusal = new GrpcStatus(StatusCode.InvalidArgument, "unknown peer channel");
        if (refusal.IsOK && transport.Inbox is null)
            refusal = new GrpcStatus(StatusCode.Unavailable, "the member is starting");
        if (refusal.IsOK && transport.IsLeaving(handshake.From))
            refusal = new GrpcStatus(StatusCode.PermissionDenied, PeerHandshake.RemovedText);
        if (!refusal.IsOK)
        {
            Refuse(http, refusal);
            return;
        }

        transport.Meet(handshake);
        if (http.Features.Get<IConnectionSocketFeature>() is { Socket: { ProtocolType: ProtocolType.Tcp } socket })
            SilentConnections.GiveUp(socket, transport.Options.KeepAlive, transport.Options.KeepAlive);
        http.Response.Headers.Upgrade = PeerMethods.StreamProtocol;
        var stream = await upgrade.UpgradeAsync().ConfigureAwait(false);
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted, stopping);
        await DeliverAsync(stream, handshake.From, channel, ended).ConfigureAwait(false);
    }

    private async Task DeliverAsync(Stream stream, MemberId from, PeerChannel channel, CancellationTokenSource ended)
    {
        var key = (from, Interlocked.Increment(ref _serials));
        _open[key] = ended;
        try
        {
            await DeliverAsync(transport.Inbox!, from, channel, new PeerFrames(stream, transport.Options.FrameBytesMax), ended.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (transport.WasRemoved(from))
        {
            await SayAsync(stream, new GrpcStatus(StatusCode.PermissionDenied, PeerHandshake.RemovedText)).ConfigureAwait(false);
        }
        catch (GrpcException malformed)
        {
            transport.CountersOf(from).OnReceiveFailure();
            await SayAsync(stream, malformed.Status).ConfigureAwait(false);
        }
        catch (Exception over) when (over is OperationCanceledException or IOException)
        {
            // The member is stopping, or the connection was lost. The sender connects again.
        }
        finally
        {
            _open.TryRemove(key, out _);
        }
    }

    private async Task DeliverAsync(IPeerInbox inbox, MemberId from, PeerChannel channel, PeerFrames frames, CancellationToken ended)
    {
        var counters = transport.CountersOf(from);
        while (await frames.MoveNextAsync(ended).ConfigureAwait(false))
        {
            // Copy the frame, because the buffer belongs to the connection.
            var frame = LargeArrays.CopyOf(frames.Current.Span);
            counters.OnReceived(PeerFrames.HeadBytes + frame.Length);
            while (!inbox.TryReceive(from, channel, frame))
            {
                if (channel == PeerChannel.Control)
                {
                    counters.OnReceiveFailure();
                    break;
                }

                // While this waits, nothing is read. So the connection's buffers fill up and slow the sender down.
                await Task.Delay(RoomPause, transport.Options.Time, ended).ConfigureAwait(false);
            }
        }
    }

    private static async Task SayAsync(Stream stream, GrpcStatus why)
    {
        try
        {
            await stream.WriteAsync(PeerGoAway.Encode(why)).ConfigureAwait(false);
        }
        catch (Exception gone) when (gone is OperationCanceledException or IOException)
        {
            // The other member has already disconnected.
        }
    }

    private static void Refuse(HttpContext http, in GrpcStatus why)
    {
        http.Response.StatusCode = StatusCodes.Status403Forbidden;
        http.Response.Headers.GrpcStatus = ((int)why.Code).ToString(CultureInfo.InvariantCulture);
        http.Response.Headers.GrpcMessage = PercentEncoding.Encode(why.Message);
    }

    private async Task<EncodedAnswer> AnswerAsync(EncodedRequest request, ServerCallContext context)
    {
        var call = GrpcCall.Of(context);
        var method = call.Header(PeerHandshake.MethodHeader) ?? "";
        if (!_handlers.TryGetValue(method, out var entry))
            throw new GrpcException(StatusCode.Unimplemented, $"unknown peer method {method}");
        var isStranger = entry.IsOpenToStrangers && call.Header(PeerHandshake.FromHeader) is null;
        var from = isStranger ? MemberId.None : (await AcceptAsync(call, isCall: true).ConfigureAwait(false)).From;
        return new EncodedAnswer { Body = await entry.Handler(from, request.Bytes, call.CancellationToken).ConfigureAwait(false) };
    }

    private async Task<EncodedAnswer> AnswerProbeAsync(EncodedRequest request, ServerCallContext context)
    {
        await AcceptAsync(GrpcCall.Of(context), isCall: false).ConfigureAwait(false);
        return new EncodedAnswer();
    }

    /// <summary>The caller's handshake; throws if the caller is refused.</summary>
    private async ValueTask<PeerHandshake> AcceptAsync(GrpcCall call, bool isCall)
    {
        var (verdict, handshake) = await CheckAsync(call.Header, call.RemoteEndPoint, isCall, call.CancellationToken).ConfigureAwait(false);
        return verdict.IsOK ? handshake : throw new GrpcException(verdict);
    }

    /// <summary>The handshake is valid only if the verdict is OK.</summary>
    private async ValueTask<(GrpcStatus Verdict, PeerHandshake Handshake)> CheckAsync(
        Func<string, string?> header, EndPoint? remote, bool isCall, CancellationToken cancellationToken)
    {
        var read = PeerHandshake.Read(header);
        var verdict = read?.Check(transport.Options) ?? new GrpcStatus(StatusCode.InvalidArgument, "the peer handshake is missing or invalid");
        if (verdict.IsOK && transport.Options.Gate is { } gate)
        {
            verdict = isCall
                ? gate.Check(read!.From, read.Introduction)
                : await gate.AdmitAsync(read!.From, read.Introduction, cancellationToken).ConfigureAwait(false);
        }

        // This comes after the gate, because a removal in this history says nothing about a member of another.
        if (verdict.IsOK && transport.WasRemoved(read!.From))
            verdict = new GrpcStatus(StatusCode.PermissionDenied, PeerHandshake.RemovedText);
        if (!verdict.IsOK)
            transport.Events.OnRefused?.Invoke(remote, read?.From ?? MemberId.None, verdict.Message);
        return (verdict, read!);
    }
}
