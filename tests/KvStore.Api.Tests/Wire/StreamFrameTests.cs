using System.Buffers.Binary;
using Google.Protobuf;
using KvStore.Protocol.Election;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;
using KvStore.Testing;

namespace KvStore.Api.Tests;

/// <summary>
/// Tests how streamed messages are split into HTTP/2 frames. Erlang's eetcd assumes that the frame of a response
/// contains no other message.
/// </summary>
public sealed class StreamFrameTests
{
    private const int Rounds = 100;

    [Fact]
    public async Task Created_BeforeEventsThatAreThere_HasItsFrameForItself()
    {
        await using var host = await ApiHost.StartAsync();
        await host.CallAsync<PutResponse>("KV/Put", KvServiceTests.Put("k", "v"));
        using var wire = await Http2Wire.ConnectAsync(host.Http.BaseAddress!.Port);
        await wire.SendAsync(Http2Wire.Hello);
        var create = new WatchRequest
        {
            CreateRequest = new WatchCreateRequest { Key = ByteString.CopyFromUtf8("k"), StartRevision = 2 },
        }.ToByteArray();
        for (var stream = 1; stream < 2 * Rounds; stream += 2)
        {
            await wire.SendAsync(Http2Wire.Call(stream, GrpcPaths.Watch, create, isLast: false));
            Only<WatchResponse>(await wire.UntilAsync(Http2Frame.Data)).Created.Should().BeTrue();
            Only<WatchResponse>(await wire.UntilAsync(Http2Frame.Data))
                .Events.Single()
                .Kv.Value.ToStringUtf8()
                .Should()
                .Be("v");
            // The response that confirms a second watcher must not share an HTTP/2 frame with events.
            await wire.SendAsync(Http2Wire.Frame(Http2Frame.Data, 0, stream, Http2Wire.Message(create)));
            Only<WatchResponse>(await wire.UntilAsync(Http2Frame.Data)).Created.Should().BeTrue();
            await wire.UntilAsync(Http2Frame.Data);
        }
    }

    /// <summary>
    /// An election's leader calls Proclaim faster than the server sends the values to the Observe stream.
    /// </summary>
    [Fact]
    public async Task Proclamations_InARow_HaveAFrameEach()
    {
        await using var host = await ApiHost.StartAsync();
        var post = ByteString.CopyFromUtf8("post");
        await host.CallAsync<LeaseGrantResponse>("Lease/LeaseGrant", new LeaseGrantRequest { ID = 1, TTL = 100 });
        var elected = await host.CallAsync<CampaignResponse>(
            GrpcPaths.ElectionCampaign,
            new CampaignRequest { Name = post, Lease = 1 }
        );
        using var wire = await Http2Wire.ConnectAsync(host.Http.BaseAddress!.Port);
        await wire.SendAsync([
            .. Http2Wire.Hello,
            .. Http2Wire.Call(1, GrpcPaths.ElectionObserve, new LeaderRequest { Name = post }.ToByteArray()),
        ]);
        Only<LeaderResponse>(await wire.UntilAsync(Http2Frame.Data)).Kv.Value.ToStringUtf8().Should().Be("");
        var said = Enumerable.Range(0, Rounds).Select(number => $"{number}").ToList();
        foreach (var value in said)
            host.Member.Apply(
                CommandKind.Put,
                new PutRequest
                {
                    Key = elected.Leader.Key,
                    Value = ByteString.CopyFromUtf8(value),
                    Lease = 1,
                }
            );
        foreach (var value in said)
            Only<LeaderResponse>(await wire.UntilAsync(Http2Frame.Data)).Kv.Value.ToStringUtf8().Should().Be(value);
    }

    /// <summary>The lease keep-alives arrive all at once, as they do after a pause of the server.</summary>
    [Fact]
    public async Task Renewals_InARow_HaveAFrameEach()
    {
        await using var host = await ApiHost.StartAsync();
        await host.CallAsync<LeaseGrantResponse>("Lease/LeaseGrant", new LeaseGrantRequest { ID = 1, TTL = 100 });
        using var wire = await Http2Wire.ConnectAsync(host.Http.BaseAddress!.Port);
        var renew = new LeaseKeepAliveRequest { ID = 1 }.ToByteArray();
        byte[] more =
        [
            .. Enumerable
                .Range(1, Rounds - 1)
                .SelectMany(_ => Http2Wire.Frame(Http2Frame.Data, 0, 1, Http2Wire.Message(renew))),
        ];
        await wire.SendAsync([
            .. Http2Wire.Hello,
            .. Http2Wire.Call(1, GrpcPaths.LeaseKeepAlive, renew, isLast: false),
            .. more,
        ]);
        for (var i = 0; i < Rounds; i++)
            Only<LeaseKeepAliveResponse>(await wire.UntilAsync(Http2Frame.Data)).TTL.Should().Be(100);
    }

    private static T Only<T>(Http2Frame frame)
        where T : IMessage<T>, new()
    {
        BinaryPrimitives.ReadInt32BigEndian(frame.Payload.AsSpan(1)).Should().Be(frame.Payload.Length - 5);
        return new MessageParser<T>(() => new T()).ParseFrom(frame.Payload.AsSpan(5));
    }
}
