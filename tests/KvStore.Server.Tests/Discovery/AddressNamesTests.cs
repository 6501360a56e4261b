using System.Net;
using KvStore.Platform.Linux;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests the reverse lookup of a peer's IP address. The peer's certificate is checked against the names found.
/// </summary>
public sealed class AddressNamesTests : IDisposable
{
    private readonly NameServer _dns = new();
    private readonly TestFolder _folder = new();

    public void Dispose()
    {
        _dns.Dispose();
        _folder.Dispose();
    }

    [Theory]
    [InlineData("10.1.2.3", "3.2.1.10.in-addr.arpa")]
    [InlineData("fd00::12", "2.1.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.d.f.ip6.arpa")]
    public async Task Address_WithSeveralNamesInDns_HasThemAll(string address, string question)
    {
        _dns.Add(question, ("m1.blue.example.com", 0), ("m1.example.com", 0));
        (await FindAsync(address)).Should().Equal("m1.blue.example.com", "m1.example.com");
    }

    [Fact]
    public async Task Address_InTheHostsFile_HasTheNamesThere()
    {
        await File.WriteAllTextAsync(
            _folder.Combine("hosts"),
            "10.1.2.3 one two # three\n10.1.2.4 four\n10.1.2.3\tfive\n"
        );
        (await FindAsync("10.1.2.3")).Should().Equal("one", "two", "five");
        _dns.Asked.Should().Be(0);
    }

    [Fact]
    public async Task Address_WithoutName_HasNone() => (await FindAsync("10.1.2.5")).Should().BeEmpty();

    private Task<IReadOnlyList<string>> FindAsync(string address) =>
        new AddressNames(new DnsServiceLookup([_dns.Endpoint]), _folder.Combine("hosts"))
            .FindAsync(IPAddress.Parse(address), CancellationToken.None)
            .WaitAsync(TimeSpan.FromSeconds(20));
}
