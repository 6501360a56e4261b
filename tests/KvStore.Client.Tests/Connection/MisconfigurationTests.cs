using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Testing;
using Microsoft.Extensions.Configuration;

namespace KvStore.Client.Tests;

/// <summary>
/// With client options that can never work, a call fails at once, and the error names the endpoint and the cause.
/// </summary>
[Collection(MembersCollection.Name)]
[Trait("Tier", "e2e")]
public sealed class MisconfigurationTests(Members members, TlsMembers secured) : IClassFixture<TlsMembers>
{
    private readonly SkippedPauses _time = new();

    public static TheoryData<string> Both => Members.Both;

    [Theory]
    [MemberData(nameof(Both))]
    public Task Https_ToAServerWithoutTls_FailsAtOnce(string which) =>
        AssertFailsAsync(
            "https://" + members[which].Endpoint,
            null,
            ConnectionCause.Scheme,
            "does not use TLS; use http://"
        );

    [Theory]
    [MemberData(nameof(Both))]
    public Task Http_ToAServerWithTls_FailsAtOnce(string which) =>
        AssertFailsAsync(secured[which], null, ConnectionCause.Scheme, "uses TLS; use https://");

    [Fact]
    public Task UnknownCa_FailsAtOnce() =>
        AssertFailsAsync(
            "https://" + secured[Members.Ours],
            secured.Accepted with
            {
                CaFile = secured.File("other/ca.crt"),
            },
            ConnectionCause.ServerCertificate,
            "unknown authority"
        );

    [Theory]
    [MemberData(nameof(Both))]
    public Task MissingClientCertificate_FailsAtOnce(string which) =>
        AssertFailsAsync(
            "https://" + secured[which],
            new() { CaFile = secured.Accepted.CaFile },
            ConnectionCause.ClientCertificate,
            "requires a client certificate"
        );

    [Theory]
    [InlineData("missing.key")]
    [InlineData("other/client.key")]
    [InlineData("own")]
    public Task UnusableFile_FailsAtOnce_EvenWithoutAServer(string key) =>
        AssertFailsAsync(
            $"https://127.0.0.1:{FreePorts.Take(1)[0]}",
            secured.Accepted with
            {
                KeyFile = secured.File(key),
            },
            ConnectionCause.CertificateFiles,
            secured.File(key)
        );

    [Fact]
    public async Task OneWrongEndpoint_IsSkipped_AndBesideAStoppedOneIsAnOutage()
    {
        var wrong = "https://" + members[Members.Ours].Endpoint;
        using var working = new KvClient(wrong, members[Members.Ours].Endpoint);
        (await working.Kv.GetAsync("test-nothing")).Should().BeNull();

        var stopped = $"127.0.0.1:{FreePorts.Take(1)[0]}";
        using var waiting = new KvClient(
            new KvClientOptions
            {
                Endpoints = [wrong, stopped],
                Time = _time,
                CallTimeout = TimeSpan.FromSeconds(2),
            }
        );
        await Awaiting(() => waiting.Kv.GetAsync("key"))
            .Should()
            .ThrowExactlyAsync<GrpcException>()
            .WithMessage($"*{wrong}: *use http://*; {stopped}: *refused*");
    }

    /// <summary>
    /// With FailsFast off, as in kvctl, the client keeps reconnecting after its certificate is refused. The call
    /// timeout of 5 s allows backoffs of 0.25 s, 0.5 s and then at least 1 s.
    /// </summary>
    [Theory]
    [InlineData(Members.Ours, null)]
    [InlineData(Members.Ours, "other/client")]
    [InlineData(Members.Etcd, "other/client")]
    public async Task RefusedCertificate_WithoutFailsFast_IsTriedOncePerBackOff(string which, string? certificate)
    {
        var dials = 0;
        string? File(string ending) => certificate is null ? null : secured.File(certificate + ending);
        using var client = new KvClient(
            new KvClientOptions
            {
                Endpoints = ["https://" + secured[which]],
                Tls = secured.Accepted with { CertificateFile = File(".crt"), KeyFile = File(".key") },
                FailsFast = false,
                CallTimeout = TimeSpan.FromSeconds(5),
                ResumePause = TimeSpan.FromMilliseconds(1),
                Time = _time,
                OnTrace = line =>
                    Interlocked.Add(ref dials, line.EndsWith(": connecting", StringComparison.Ordinal) ? 1 : 0),
            }
        );
        var late = (await Awaiting(() => client.Kv.GetAsync("key")).Should().ThrowExactlyAsync<GrpcException>()).Which;
        late.Status.Should().Be(new GrpcStatus(StatusCode.DeadlineExceeded, "context deadline exceeded"));
        late.InnerException!.Message.Should().Match($"*{secured[which]}: tls: *client certificate*");
        ConnectionFailure.Of(late)!.IsTls.Should().BeTrue();
        dials.Should().BeInRange(3, 7);
    }

    [Fact]
    public async Task File_ThatAppearsLater_IsUsedByTheWaitingCall()
    {
        using var log = new KeptLog();
        var tls = secured.Accepted with { CaFile = secured.File("late.crt") };
        using var client = new KvClient(
            new KvClientOptions
            {
                Endpoints = ["https://" + secured[Members.Ours]],
                Tls = tls,
                FailsFast = false,
                LoggerFactory = log,
            }
        );
        var reading = client.Kv.GetAsync("key");
        await log.UntilAsync("late.crt");
        File.Copy(secured.Accepted.CaFile!, secured.File("late.new"));
        File.Move(secured.File("late.new"), tls.CaFile);
        (await reading).Should().BeNull();
    }

    private async Task AssertFailsAsync(string endpoint, TlsClientOptions? tls, ConnectionCause cause, string words)
    {
        var options = new KvClientOptions
        {
            Endpoints = [endpoint],
            Tls = tls,
            Time = _time,
        };
        using var client = new KvClient(options);
        using var user = new KvClient(options with { User = "user", Password = "secret" });
        foreach (var each in new[] { client, user })
        {
            Func<Task>[] calls =
            [
                () => each.Kv.GetAsync("key"),
                () => each.Kv.PutAsync("key", "value"),
                () => each.Watch.StartAsync("key"),
                () => each.Lease.KeepAliveOnceAsync(1),
                () => each.Lease.KeepAliveAsync(1).FirstAsync().AsTask(),
                () => each.Maintenance.SnapshotAsync().FirstAsync().AsTask(),
                () => Task.FromResult(new ConfigurationBuilder().AddKvStore(each.Options, "app/").Build()),
            ];
            foreach (var call in calls)
            {
                var failed = (
                    await Awaiting(() => call().WaitAsync(Timeouts.Usual))
                        .Should()
                        .ThrowExactlyAsync<KvConfigurationException>()
                ).Which;
                failed.Message.Should().Contain(endpoint).And.Contain(words);
                (failed.Failures.Single().Cause, failed.Code, failed.NeverSent)
                    .Should()
                    .Be((cause, StatusCode.Unavailable, true));
            }
        }

        _time.Pauses.Should().BeEmpty();
    }
}
