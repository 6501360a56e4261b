using KvStore.Api;

namespace KvStore.Server.Tests;

public sealed class ExpiringClientsTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly ExpiringClients _clients;

    public ExpiringClientsTests() => _clients = new ExpiringClients(_time);

    [Fact]
    public void Certificate_IsShownWhileConnected_AndForAnHour()
    {
        var connection = Connect("shop", days: 29);
        Connect("sound", days: 30);
        _time.Advance(TimeSpan.FromHours(5));
        connection!.Dispose();
        _time.Advance(TimeSpan.FromMinutes(59));
        Page().Should().Contain("{client=\"shop\"}").And.NotContain("sound");

        _time.Advance(TimeSpan.FromMinutes(1));

        Page().Should().NotContain("shop");
    }

    [Fact]
    public void Renewal_EndsTheReport_OnceTheOldCertificateHasNoConnection()
    {
        var old = Connect("shop", days: 1);
        Connect("shop", days: 365);
        Page().Should().Contain("shop");

        old!.Dispose();
        Connect("shop", days: 365);

        Page().Should().NotContain("shop");
    }

    private IDisposable? Connect(string name, int days) => _clients.OnAccepted(name, _time.GetUtcNow().AddDays(days));

    private string Page()
    {
        var text = new PrometheusText();
        _clients.WriteTo(text);
        return text.ToString();
    }
}
