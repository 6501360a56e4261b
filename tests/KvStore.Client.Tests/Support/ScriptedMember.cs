using System.Net;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Health;
using KvStore.Protocol.Lock;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using CoreCode = Grpc.Core.StatusCode;

namespace KvStore.Client.Tests;

/// <summary>A fake member whose responses a test scripts. It shares no code with KvStore's server.</summary>
internal sealed class ScriptedMember : IAsyncDisposable
{
    public static readonly Method<PutRequest, PutResponse> Put = MethodOf(
        "KV",
        "Put",
        PutRequest.Parser,
        PutResponse.Parser
    );
    public static readonly Method<RangeRequest, RangeResponse> Range = MethodOf(
        "KV",
        "Range",
        RangeRequest.Parser,
        RangeResponse.Parser
    );
    public static readonly Method<TxnRequest, TxnResponse> Txn = MethodOf(
        "KV",
        "Txn",
        TxnRequest.Parser,
        TxnResponse.Parser
    );
    public static readonly Method<WatchRequest, WatchResponse> Watch = MethodOf(
        "Watch",
        "Watch",
        WatchRequest.Parser,
        WatchResponse.Parser
    );
    public static readonly Method<LeaseGrantRequest, LeaseGrantResponse> Grant = MethodOf(
        "Lease",
        "LeaseGrant",
        LeaseGrantRequest.Parser,
        LeaseGrantResponse.Parser
    );
    public static readonly Method<LeaseRevokeRequest, LeaseRevokeResponse> Revoke = MethodOf(
        "Lease",
        "LeaseRevoke",
        LeaseRevokeRequest.Parser,
        LeaseRevokeResponse.Parser
    );
    public static readonly Method<LeaseKeepAliveRequest, LeaseKeepAliveResponse> KeepAlive = MethodOf(
        "Lease",
        "LeaseKeepAlive",
        LeaseKeepAliveRequest.Parser,
        LeaseKeepAliveResponse.Parser
    );
    public static readonly Method<AuthenticateRequest, AuthenticateResponse> Authenticate = MethodOf(
        "Auth",
        "Authenticate",
        AuthenticateRequest.Parser,
        AuthenticateResponse.Parser
    );
    public static readonly Method<MemberListRequest, MemberListResponse> MemberList = MethodOf(
        "Cluster",
        "MemberList",
        MemberListRequest.Parser,
        MemberListResponse.Parser
    );
    public static readonly Method<HealthCheckRequest, HealthCheckResponse> HealthCheck = new(
        MethodType.Unary,
        "grpc.health.v1.Health",
        "Check",
        MarshallerOf(HealthCheckRequest.Parser),
        MarshallerOf(HealthCheckResponse.Parser)
    );
    public static readonly Method<LockRequest, LockResponse> MemberLock = new(
        MethodType.Unary,
        "v3lockpb.Lock",
        "Lock",
        MarshallerOf(LockRequest.Parser),
        MarshallerOf(LockResponse.Parser)
    );

    private readonly WebApplication _app;

    private ScriptedMember(WebApplication app)
    {
        _app = app;
        Endpoint = app
            .Services.GetRequiredService<IServer>()
            .Features.Get<IServerAddressesFeature>()!
            .Addresses.Single();
    }

    public string Endpoint { get; }

    public static async Task<ScriptedMember> StartAsync(Action<ServerServiceDefinition.Builder> script)
    {
        var service = ServerServiceDefinition.CreateBuilder();
        script(service);
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder
            .WebHost.UseKestrelCore()
            .ConfigureKestrel(options =>
                options.Listen(IPAddress.Loopback, 0, listen => listen.Protocols = HttpProtocols.Http2)
            );
        builder.Services.Configure<Microsoft.Extensions.Hosting.HostOptions>(options =>
            options.ShutdownTimeout = TimeSpan.FromSeconds(1)
        );
        builder.Services.AddGrpc();
        var app = builder.Build();
        app.MapGrpcService(service.Build());
        await app.StartAsync();
        return new ScriptedMember(app);
    }

    public static RpcException Refusal(GrpcStatus status) =>
        new(new Status((CoreCode)(int)status.Code, status.Message));

    public async ValueTask DisposeAsync()
    {
        await _app.StopAsync();
        await _app.DisposeAsync();
    }

    private static Method<TRequest, TResponse> MethodOf<TRequest, TResponse>(
        string service,
        string name,
        MessageParser<TRequest> requests,
        MessageParser<TResponse> responses
    )
        where TRequest : class, IMessage<TRequest>
        where TResponse : class, IMessage<TResponse>
    {
        var descriptor = RpcReflection.Descriptor.Services.Single(candidate => candidate.Name == service);
        var type = descriptor.FindMethodByName(name).IsClientStreaming ? MethodType.DuplexStreaming : MethodType.Unary;
        return new(type, descriptor.FullName, name, MarshallerOf(requests), MarshallerOf(responses));
    }

    private static Marshaller<T> MarshallerOf<T>(MessageParser<T> parser)
        where T : class, IMessage<T> => Marshallers.Create(static message => message.ToByteArray(), parser.ParseFrom);
}

/// <summary>
/// Adds handlers to a scripted member. The overloads of gRPC's AddMethod are ambiguous for a lambda without parameter
/// types.
/// </summary>
internal static class MemberScript
{
    public static ServerServiceDefinition.Builder Unary<TRequest, TResponse>(
        this ServerServiceDefinition.Builder service,
        Method<TRequest, TResponse> method,
        Func<TRequest, ServerCallContext, TResponse> answer
    )
        where TRequest : class
        where TResponse : class =>
        service.AddMethod(
            method,
            new UnaryServerMethod<TRequest, TResponse>((request, call) => Task.FromResult(answer(request, call)))
        );

    public static ServerServiceDefinition.Builder Duplex<TRequest, TResponse>(
        this ServerServiceDefinition.Builder service,
        Method<TRequest, TResponse> method,
        DuplexStreamingServerMethod<TRequest, TResponse> answer
    )
        where TRequest : class
        where TResponse : class => service.AddMethod(method, answer);
}
