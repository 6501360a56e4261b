using Grpc.Core;
using KvStore.Grpc.Client;
using PackageChannel = Grpc.Net.Client.GrpcChannel;

namespace KvStore.Ctl.Tests;

public sealed class PrecompiledCallTests
{
    /// <summary>If the package renames its class, kvctl still works, and only this test shows the loss.</summary>
    [Fact]
    public async Task Unary_ReachesThePackagesMethod()
    {
        using var handler = new RefusingHandler();
        using var channel = PackageChannel.ForAddress("http://127.0.0.1", new() { HttpHandler = handler });
        using var message = new EncodedMessage(ReadOnlyMemory<byte>.Empty);
        var marshaller = new Marshaller<EncodedMessage>(static _ => [], _ => message);
        var method = new Method<EncodedMessage, EncodedMessage>(MethodType.Unary, "KV", "Put", marshaller, marshaller);

        using var call = PrecompiledCall.Unary(channel.CreateCallInvoker(), method, message);

        await FluentActions
            .Awaiting(() => call.ResponseAsync)
            .Should()
            .ThrowAsync<RpcException>()
            .WithMessage("*/KV/Put*");
    }

    private sealed class RefusingHandler : HttpMessageHandler
    {
        protected override Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request,
            CancellationToken cancellationToken
        ) => throw new HttpRequestException($"refused {request.RequestUri}");
    }
}
