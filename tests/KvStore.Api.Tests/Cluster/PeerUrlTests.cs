using System.Net;
using KvStore.Grpc;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Memberships;
using KvStore.Testing;

namespace KvStore.Api.Tests;

/// <summary>
/// No RPC accepts a peer URL that cannot be dialled. Such a URL in the member list would make members crash, or retry
/// forever.
/// </summary>
public sealed class PeerUrlTests : IAsyncLifetime
{
    private const string Refusal = "etcdserver: given member URLs are invalid";

    private ApiHost _host = null!;

    public async ValueTask InitializeAsync() => _host = await ApiHost.StartAsync();

    public async ValueTask DisposeAsync() => await _host.DisposeAsync();

    [Theory]
    [InlineData]
    [InlineData("http://:2380")]
    [InlineData("http://etcd-3..svc:2380")]
    [InlineData("http://a,b:2380")]
    [InlineData("http://a:0")]
    [InlineData("http://a:1", "http://:1")]
    public async Task Change_WithAnAddressThatCannotBeDialled_IsRefused(params string[] urls)
    {
        var expected = "InvalidArgument: " + Refusal;
        (await _host.RefusalAsync("Cluster/MemberAdd", new MemberAddRequest { PeerURLs = { urls }, IsLearner = true }))
            .Should()
            .Be(expected);
        (await _host.RefusalAsync("Cluster/MemberUpdate", new MemberUpdateRequest { ID = 10, PeerURLs = { urls } }))
            .Should()
            .Be(expected);
        (await _host.RefusalAsync(GrpcPaths.MembershipJoin, new JoinRequest { PeerUrls = { urls } }))
            .Should()
            .Be(expected);
        foreach (var path in (string[])["add", "update"])
        {
            using var answer = await _host.Http.PostAsJsonAsync(
                $"/v3/cluster/member/{path}",
                new Dictionary<string, object> { ["ID"] = "10", ["peerURLs"] = urls }
            );
            (answer.StatusCode, await answer.Content.ReadAsStringAsync())
                .Should()
                .Be((HttpStatusCode.BadRequest, $$"""{"code":3,"message":"{{Refusal}}"}"""));
        }

        _host.Member.Changes.Should().BeEmpty();
    }

    [Fact]
    public async Task Update_OfNoMember_SaysSoBeforeItLooksAtTheAddress() =>
        (
            await _host.RefusalAsync(
                "Cluster/MemberUpdate",
                new MemberUpdateRequest { ID = 77, PeerURLs = { "http://:1" } }
            )
        )
            .Should()
            .Be("NotFound: etcdserver: member not found");

    [Fact]
    public async Task Add_KeepsTheAddressAsEtcdWritesIt()
    {
        await _host.CallAsync<MemberAddResponse>(
            "Cluster/MemberAdd",
            new MemberAddRequest { PeerURLs = { " HTTP://a:2380" }, IsLearner = true }
        );
        _host.Member.Changes.Should().ContainSingle().Which.PeerUrls.Should().Equal("http://a:2380");
    }

    [Fact]
    public async Task OddAddress_IsRefused_OrOneThatCanBeDialledIsKept()
    {
        var chance = new Prng(15);
        var refused = 0;
        for (var i = 0; i < 400; i++)
        {
            var urls = Enumerable.Range(0, 1 + chance.Below(2)).Select(_ => OddUrls.Next(chance)).ToArray();
            try
            {
                if (chance.Chance(1, 2))
                    await _host.CallAsync<MemberAddResponse>(
                        "Cluster/MemberAdd",
                        new MemberAddRequest { PeerURLs = { urls }, IsLearner = true }
                    );
                else
                    await _host.CallAsync<MemberUpdateResponse>(
                        "Cluster/MemberUpdate",
                        new MemberUpdateRequest { ID = 10, PeerURLs = { urls } }
                    );
            }
            catch (GrpcException refusal)
            {
                refusal.Message.Should().Be(Refusal);
                refused++;
            }
        }

        _host.Member.Changes.Should().HaveCount(400 - refused);
        refused.Should().BeInRange(100, 390);
        Assert.All(_host.Member.Changes.SelectMany(static change => change.PeerUrls), static url =>
            MemberUrl.TryRead(url, out _, out _).Should().BeTrue(url)
        );
    }
}
