using Grpc.Core;
using KvStore.Grpc;
using KvStore.Protocol.PrefixLimits;
using static Google.Protobuf.MessageExtensions;
using StatusCode = KvStore.Grpc.StatusCode;

namespace KvStore.Client.Tests;

public sealed class LimitCallsTests
{
    private static readonly Method<LimitSetRequest, LimitSetResponse> _set = new(
        MethodType.Unary,
        "kvstore.limits.Limits",
        "LimitSet",
        Marshallers.Create(static request => request.ToByteArray(), LimitSetRequest.Parser.ParseFrom),
        Marshallers.Create(static response => response.ToByteArray(), LimitSetResponse.Parser.ParseFrom)
    );

    [Theory]
    [InlineData(5, "it has set only the other figures")]
    [InlineData(0, "it has changed nothing")]
    public async Task ByteRate_AtAReleaseThatIgnoresIt_IsAnError(long keys, string effect)
    {
        await using var member = await ScriptedMember.StartAsync(static service =>
            service.Unary(_set, static (request, _) => request.Keys > 0
                    ? new LimitSetResponse
                    {
                        Header = new(),
                        Use = new() { Limit = new() { Keys = request.Keys } },
                    }
                    : throw ScriptedMember.Refusal(
                        new GrpcStatus(
                            StatusCode.InvalidArgument,
                            "kvstore: keys, bytes and writes per second would all be unlimited; set one of them, or remove the limit"
                        )
                    ))
        );
        using var client = new KvClient(
            new KvClientOptions { Endpoints = [member.Endpoint], CallTimeout = TimeSpan.FromMinutes(1) }
        );

        var refused = (
            await Awaiting(() => client.Limits.SetAsync(new LimitSetRequest { Keys = keys, BytesPerSecond = 1 }))
                .Should()
                .ThrowExactlyAsync<GrpcException>()
        ).Which;

        refused.Code.Should().Be(StatusCode.FailedPrecondition);
        refused.Status.Message.Should().Contain(effect);
        (await client.Limits.SetAsync(new LimitSetRequest { Keys = 5, BytesPerSecond = 0 }))
            .Use.Limit.Keys.Should()
            .Be(5);
    }
}
