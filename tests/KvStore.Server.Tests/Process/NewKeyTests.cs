using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Java's clients load their key with Netty, which reads only PKCS#8.</summary>
[Trait("Tier", "e2e")]
public sealed class NewKeyTests : IDisposable
{
    private readonly TestFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task Keys_OfKvctl_ArePkcs8()
    {
        var script = "\"$0\" cluster create a=127.0.0.1 && \"$0\" cert client shop";
        var made = await ChildProcess.RunAsync("env", ["-C", _folder.Path, "sh", "-c", script, Checkout.Ctl]);

        made.ExitCode.Should().Be(0, made.Errors);
        AssertKeysArePkcs8();
    }

    [Fact]
    public async Task Keys_OfTheScript_ArePkcs8()
    {
        await TestCertificates.MakeAsync(_folder.Path, "ca");
        await TestCertificates.MakeAsync(_folder.Path, "client", "shop");

        AssertKeysArePkcs8();
    }

    [Fact]
    public async Task Key_OfAutoTls_IsPkcs8()
    {
        var secure = $"https://127.0.0.1:{FreePorts.Take(1)[0]}";
        using var member = ServerProcess
            .OneMember(Checkout.Server, _folder.Combine("data"))
            .With("--auto-tls", $"--listen-client-urls={secure}");
        member.Start();
        await member.UntilLoggedAsync("ready to serve client requests");

        AssertKeysArePkcs8();
    }

    private void AssertKeysArePkcs8() =>
        Directory
            .GetFiles(_folder.Path, "*key*", SearchOption.AllDirectories)
            .Select(static file => File.ReadLines(file).First())
            .Should()
            .NotBeEmpty()
            .And.AllBe("-----BEGIN PRIVATE KEY-----");
}
