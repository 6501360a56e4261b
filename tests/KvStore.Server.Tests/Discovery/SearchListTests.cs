using KvStore.Platform.Linux;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>The search list of resolv.conf, as the C library and Go apply it.</summary>
public sealed class SearchListTests
{
    private static readonly string[] _kubernetes =
    [
        "nameserver 127.0.0.1",
        "search default.svc.cluster.local svc.cluster.local",
        "options ndots:5 edns0",
    ];

    [Theory]
    [InlineData(
        "_etcd-server._tcp.etcd",
        "_etcd-server._tcp.etcd.default.svc.cluster.local",
        "_etcd-server._tcp.etcd.svc.cluster.local",
        "_etcd-server._tcp.etcd"
    )]
    [InlineData("a.b.c.d.e.f", "a.b.c.d.e.f", "a.b.c.d.e.f.default.svc.cluster.local", "a.b.c.d.e.f.svc.cluster.local")]
    [InlineData("a.example.com.", "a.example.com.")]
    public void Name_IsCompletedInTheOrderOfTheList(string name, params string[] completed) =>
        SearchList.Read(_kubernetes, "host").Complete(name).Should().Equal(completed);

    [Theory]
    [InlineData("search a.example\nsearch b.example", "b.example")]
    [InlineData("domain a.example", "a.example")]
    [InlineData("search\ta.example.", "a.example")]
    [InlineData("# search a.example", "host.example")]
    [InlineData("search .", null)]
    public void List_IsThatOfTheLastLine_OrTheDomainOfTheHost(string lines, string? domain) =>
        SearchList
            .Read(lines.Split('\n'), "m1.host.example")
            .Complete("x")
            .Should()
            .Equal(domain is null ? ["x"] : ["x." + domain, "x"]);

    /// <summary>The short service names of Kubernetes resolve only through the search list.</summary>
    [Fact]
    public async Task Records_OfAShortName_AreFound()
    {
        using var names = new NameServer();
        names.Add("_etcd-server._tcp.etcd.svc.cluster.local", ("127.0.0.1", 2380));
        var lookup = DnsServiceLookup.Of(_kubernetes, "host", names.Endpoint.Port);
        (await lookup.FindAsync("_etcd-server._tcp.etcd", CancellationToken.None).WaitAsync(TimeSpan.FromSeconds(20)))
            .Should()
            .Equal(new ServiceRecord("127.0.0.1", 2380, Priority: 1, Weight: 1));
        names.Asked.Should().Be(2);
    }

    /// <summary>
    /// The name server refuses both attempts for the first search domain, so the lookup must go on to the next domain.
    /// </summary>
    [Fact]
    public async Task Domain_ThatTheServerRefuses_IsSkipped()
    {
        using var names = new NameServer { RefusedFirst = 2 };
        names.Add("_etcd-server._tcp.etcd.svc.cluster.local", ("127.0.0.1", 2380));
        var lookup = DnsServiceLookup.Of(_kubernetes, "host", names.Endpoint.Port);
        (await lookup.FindAsync("_etcd-server._tcp.etcd", CancellationToken.None).WaitAsync(TimeSpan.FromSeconds(20)))
            .Should()
            .ContainSingle();
    }
}
