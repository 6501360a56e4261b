using System.Security.Cryptography;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Keys of signed tokens that change on disk while the member runs.</summary>
[Trait("Tier", "e2e")]
public sealed class SigningKeyTests
{
    [Fact]
    public async Task Keys_Replaced_OutdateOldTokens_AndRubbishChangesNothing()
    {
        using var folder = new TestFolder();
        var publicKey = folder.Combine("jwt.pub");
        var privateKey = folder.Combine("jwt.key");
        Write(publicKey, privateKey);
        using var member = ServerProcess.OneMember(
            Checkout.Server,
            folder.Combine("data"),
            "--auth-token",
            $"jwt,sign-method=ES256,pub-key={publicKey},priv-key={privateKey},ttl=1h"
        );
        member.Start();
        await member.UntilReadyAsync();
        using var channel = new GrpcChannel("http://" + member.Endpoint);
        await EnableAsync(channel);
        var old = await LogInAsync(channel);
        await ReadAsync(channel, old);

        Write(publicKey, privateKey);
        await UntilLogContainsAsync(member, "loaded new JWT signing keys");
        var refused = (await Awaiting(() => ReadAsync(channel, old)).Should().ThrowExactlyAsync<GrpcException>()).Which;
        (refused.Code, refused.Status.Message)
            .Should()
            .Be((StatusCode.Unauthenticated, "etcdserver: invalid auth token"));
        var renewed = await LogInAsync(channel);
        await ReadAsync(channel, renewed);

        File.WriteAllText(privateKey, "no key at all");
        await UntilLogContainsAsync(member, "cannot load the new JWT signing keys; still using the old ones");
        await ReadAsync(channel, renewed);
        await ReadAsync(channel, await LogInAsync(channel));
    }

    [Fact]
    public async Task PrivateKey_Emptied_StaysInUse()
    {
        using var folder = new TestFolder();
        var publicKey = folder.Combine("jwt.pub");
        var privateKey = folder.Combine("jwt.key");
        Write(publicKey, privateKey);
        using var member = ServerProcess.OneMember(
            Checkout.Server,
            folder.Combine("data"),
            "--auth-token",
            $"jwt,sign-method=ES256,pub-key={publicKey},priv-key={privateKey}"
        );
        member.Start();
        await member.UntilReadyAsync();
        using var channel = new GrpcChannel("http://" + member.Endpoint);
        await EnableAsync(channel);

        File.WriteAllText(privateKey, "");
        await UntilLogContainsAsync(member, "new JWT signing keys");

        await ReadAsync(channel, await LogInAsync(channel));
    }

    /// <summary>A member that has only the public key can verify tokens, but cannot issue any.</summary>
    [Fact]
    public async Task PublicKeyAlone_SignsNothing()
    {
        using var folder = new TestFolder();
        var publicKey = folder.Combine("jwt.pub");
        var privateKey = folder.Combine("jwt.key");
        Write(publicKey, privateKey);
        using var member = ServerProcess.OneMember(
            Checkout.Server,
            folder.Combine("data"),
            "--auth-token",
            $"jwt,sign-method=ES256,pub-key={publicKey}"
        );
        member.Start();
        await member.UntilReadyAsync();
        using var channel = new GrpcChannel("http://" + member.Endpoint);
        await EnableAsync(channel);

        var refused = (await Awaiting(() => LogInAsync(channel)).Should().ThrowExactlyAsync<GrpcException>()).Which;

        (refused.Status.Message, refused.Status.Message)
            .Should()
            .Be((EtcdErrors.VerifyOnly.Text, "auth: token signing attempted with verify-only key"));
    }

    private static async Task EnableAsync(GrpcChannel channel)
    {
        await CallAsync(channel, "Auth/UserAdd", new AuthUserAddRequest { Name = "root", Password = "root" });
        await CallAsync(channel, "Auth/UserGrantRole", new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        await CallAsync(channel, "Auth/AuthEnable", new AuthEnableRequest());
    }

    private static void Write(string publicKey, string privateKey)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        File.WriteAllText(publicKey, key.ExportSubjectPublicKeyInfoPem());
        File.WriteAllText(privateKey, key.ExportPkcs8PrivateKeyPem());
    }

    private static async Task<string> LogInAsync(GrpcChannel channel)
    {
        var answer = await CallAsync(
            channel,
            "Auth/Authenticate",
            new AuthenticateRequest { Name = "root", Password = "root" }
        );
        return AuthenticateResponse.Parser.ParseFrom(answer.Span).Token;
    }

    private static Task<ReadOnlyMemory<byte>> ReadAsync(GrpcChannel channel, string token)
    {
        var headers = new Metadata();
        headers.Add("token", token);
        return CallAsync(channel, "KV/Range", new RangeRequest { Key = ByteString.CopyFromUtf8("key") }, headers);
    }

    private static Task<ReadOnlyMemory<byte>> CallAsync(
        GrpcChannel channel,
        string method,
        IMessage request,
        Metadata? headers = null
    ) =>
        channel.UnaryAsync(
            GrpcPaths.EtcdPackage + method,
            request.ToByteArray(),
            new CallOptions { Headers = headers ?? Metadata.Empty }
        );

    private static Task UntilLogContainsAsync(ServerProcess member, string words) =>
        Until.TrueAsync(
            () => member.Process.Errors.Contains(words, StringComparison.Ordinal),
            Timeouts.Longer,
            TimeSpan.FromMilliseconds(50)
        );
}
