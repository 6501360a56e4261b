using System.Globalization;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>The unit says what the member needs; systemd itself reads it where it is installed.</summary>
[Trait("Tier", "e2e")]
public sealed class SystemdUnitTests
{
    private const string Analyzer = "/usr/bin/systemd-analyze";

    /// <summary>
    /// Tenths of `systemd-analyze security`'s level; 20 and less is its own "OK". A directive lost shows.
    /// </summary>
    private const int ExposureMax = 20;

    private static readonly string Unit = Path.Combine(Checkout.Root, "deploy/systemd/kvstore.service");

    [Fact]
    public void KeyLines_AreThere()
    {
        var lines = File.ReadAllLines(Unit);
        string[] needed =
        [
            "Type=notify",
            "TimeoutStartSec=infinity",
            "User=kvstore",
            "EnvironmentFile=/etc/kvstore/kvstore.env",
            "ExecStart=kvstore",
            "Restart=on-failure",
            "LimitNOFILE=65536",
            "StateDirectory=kvstore",
            "LogsDirectory=kvstore",
            "ProtectSystem=strict",
            "NoNewPrivileges=true",
        ];
        needed.Except(lines).Should().BeEmpty();
        // The runtime makes the code of callbacks as it runs: with this directive it does not start.
        lines.Should().NotContain("MemoryDenyWriteExecute=true");
    }

    [Fact]
    public async Task Unit_IsTakenBySystemd()
    {
        Assert.SkipUnless(File.Exists(Analyzer), "needs " + Analyzer);
        using var folder = new TestFolder();
        // Nothing is installed here: the program is the one of the checkout.
        var unit = folder.Combine("kvstore.service");
        await File.WriteAllTextAsync(
            unit,
            (await File.ReadAllTextAsync(Unit)).Replace(
                "ExecStart=kvstore",
                "ExecStart=" + Checkout.Server,
                StringComparison.Ordinal
            )
        );
        var verified = await ChildProcess.RunAsync(Analyzer, ["verify", "--man=no", unit]);
        (verified.ExitCode, verified.Output, verified.Errors).Should().Be((0, "", ""));
        var security = await ChildProcess.RunAsync(
            Analyzer,
            [
                "security",
                "--no-pager",
                "--offline=true",
                "--threshold=" + ExposureMax.ToString(CultureInfo.InvariantCulture),
                unit,
            ]
        );
        security.ExitCode.Should().Be(0, security.Output + security.Errors);
    }
}
