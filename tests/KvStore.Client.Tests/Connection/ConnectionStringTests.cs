using KvStore.Grpc.Client;
using KvStore.TestServer;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;

namespace KvStore.Client.Tests;

public sealed class ConnectionStringTests
{
    [Fact]
    public void String_WithEverySetting_GivesItsOptions()
    {
        var options = KvClientOptions.Parse(
            "https://a:1, https://b:2,user=app,Password = p=,token=t;Call Timeout=1.5s,connectTimeout=250ms,"
                + @"caFile=C:\my certs\ca.crt,certificateFile=c.crt,keyFile=c.key,serverName=kv;"
        );
        var expected = new KvClientOptions
        {
            Endpoints = ["https://a:1", "https://b:2"],
            User = "app",
            Password = "p=",
            Token = "t",
            CallTimeout = TimeSpan.FromSeconds(1.5),
            ConnectTimeout = TimeSpan.FromMilliseconds(250),
            Tls = new TlsClientOptions
            {
                CaFile = @"C:\my certs\ca.crt",
                CertificateFile = "c.crt",
                KeyFile = "c.key",
                ServerName = "kv",
            },
        };
        options.Endpoints.Should().Equal(expected.Endpoints);
        (options with { Endpoints = expected.Endpoints }).Should().Be(expected);
    }

    [Theory]
    [InlineData("http://a:1", "http://a:1")]
    [InlineData(" a:1, b ,,[::1]:2,", "a:1", "b", "[::1]:2")]
    [InlineData("unix:///run/a=b;c,http://d:1/?e=f", "unix:///run/a=b;c", "http://d:1/?e=f")]
    public void ListOfEndpoints_KeepsItsMeaning(string text, params string[] endpoints) =>
        KvClientOptions.Parse(text).Endpoints.Should().Equal(endpoints);

    [Theory]
    [InlineData("password= \" a,b;c=\"\"d\" ,user=u", " a,b;c=\"d")]
    [InlineData("password=a\"b c,user=u", "a\"b c")]
    [InlineData("password=,user=u", null)]
    public void Password_IsReadAsItWasWritten(string settings, string? password)
    {
        var options = KvClientOptions.Parse("host," + settings);
        (options.Password, options.User).Should().Be((password, "u"));
    }

    [Theory]
    [InlineData("2m", 120)]
    [InlineData("00:00:05", 5)]
    [InlineData("Infinite", null)]
    public void Timeout_HasAUnit(string text, int? seconds) =>
        ((int?)KvClientOptions.Parse("host,callTimeout=" + text).CallTimeout?.TotalSeconds).Should().Be(seconds);

    [Theory]
    [InlineData("Host=a;Password=secret", "it must begin with an endpoint*")]
    [InlineData("a,pasword=secret", "\"pasword\" is unknown; the settings are user, password, *")]
    [InlineData("a,password=my,secret", "setting 2 is not name=value*double quotes")]
    [InlineData("a,password=my,secret=1", "setting 2 is unknown*")]
    [InlineData("a,password=\"secret", "setting 1 is not name=value*")]
    [InlineData("a,password=\"my\"secret", "setting 1 is not name=value*")]
    [InlineData("a,user=app password=secret", "the value of setting 1 contains =*")]
    [InlineData("a:1 password=secret", "endpoint 1 is not*")]
    [InlineData("a,password:secret", "endpoint 2 is not*")]
    [InlineData("https://a:1/?password=secret", "endpoint 1 is not*")]
    [InlineData("a,password=secret", "it has a password, but no user*")]
    [InlineData("a,user=,password=secret", "it has a password, but no user*")]
    [InlineData("a,callTimeout=5", "write a timeout as*")]
    [InlineData("a,callTimeout=0s", "write a timeout as*")]
    [InlineData("a,connectTimeout=secret", "write a timeout as*")]
    [InlineData("https://a,b,caFile=ca.crt,password=secret", "it has settings for TLS, so begin each endpoint*")]
    public void InvalidString_IsRefused_WithoutItsSecret(string text, string problem)
    {
        foreach (var open in new Action[] { () => KvClientOptions.Parse(text), () => new KvClient(text).Dispose() })
            open.Should()
                .ThrowExactly<ArgumentException>()
                .WithMessage("invalid connection string: " + problem)
                .Which.ToString()
                .Should()
                .NotContain("secret");
    }

    [Fact]
    public async Task String_InTheConstructorOrTheContainer_LogsIn()
    {
        await using var server = await KvStoreTestServer.StartAsync();
        var text = $"{server.Endpoint},user=user,password=secret";
        using var admin = new KvClient(server.Endpoint);
        await Users.EnableAsync(admin);
        using var client = new KvClient(text);
        await using var services = new ServiceCollection()
            .AddKvClient(text)
            .AddKeyedKvClient("other", text)
            .BuildServiceProvider();

        await client.Kv.PutAsync("own/key", "value");
        (await services.GetRequiredService<IKvClient>().Kv.GetAsync("own/key")).Should().NotBeNull();
        services.GetRequiredKeyedService<IKvClient>("other").Options.User.Should().Be("user");
        client.Options.ToString().Should().NotContain("secret");
    }

    [Fact]
    public void Section_WhoseValueIsAString_IsOverriddenByItsKeys()
    {
        var configuration = new ConfigurationManager
        {
            ["KvStore"] = "https://a:1,user=app,password=old,caFile=ca.crt",
            ["KvStore:Password"] = "new",
            ["KvStore:Tls:ServerName"] = "kv",
        };
        var options = configuration.GetSection("KvStore").GetKvClientOptions();
        (options.Endpoints.Single(), options.User, options.Password, options.Tls!.CaFile, options.Tls.ServerName)
            .Should()
            .Be(("https://a:1", "app", "new", "ca.crt", "kv"));

        // An unrelated environment variable named KVSTORE must not break a "KvStore" configuration section that lists
        // endpoints.
        configuration["KvStore:Endpoints:0"] = "b:2";
        configuration.GetSection("KvStore").GetKvClientOptions().Endpoints.Should().Equal("b:2");
    }

    [Fact]
    public void MissingString_IsRefusedAtOnce() =>
        Invoking(() => new ServiceCollection().AddKvClient(new ConfigurationManager().GetConnectionString("kv")))
            .Should()
            .Throw<ArgumentException>()
            .WithParameterName("connectionString");
}
