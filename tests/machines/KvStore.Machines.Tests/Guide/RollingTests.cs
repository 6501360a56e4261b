namespace KvStore.Machines.Tests;

/// <summary>Certificates and programs are replaced while clients write.</summary>
public sealed class RollingTests(Releases releases)
{
    [Fact]
    public async Task Upgrade_AndNewCertificates_UnderLoad_LoseNoWrite()
    {
        await using var room = new MachineRoom(releases);
        await room.StartClusterAsync();
        var writers = new Writers(room);
        await writers.StartAsync();
        await UpgradeAsync(room);
        await RotateAsync(room);

        // The restarts also show that the members accept each other's new certificates.
        await room.RunBlockAsync("upgrade", "PACKAGE=/releases/old.deb");
        await ExpectReleaseAsync(room, Releases.OldVersion);
        (await room.RunBlockAsync("downgrade", "TARGET=3.6.0")).Should().Be("Downgrade validate success, cluster version 3.7\nDowngrade enable success, cluster version 3.7\n");
        await room.ShellAsync("kvctl downgrade cancel");
        await writers.StopAsync();
        await writers.ExpectAllOnEveryMemberAsync();
    }

    private static async Task UpgradeAsync(MachineRoom room)
    {
        (await room.FailBlockAsync("upgrade", "PACKAGE=/releases/old.deb")).Should().Contain("the cluster already runs /releases/old.deb");

        // A unit that was installed by hand starts the old program again. That must not count as an upgrade.
        await room[1].ShellAsync("""
            cp -r /usr/lib/kvstore /opt/
            ln -s /opt/kvstore/{kvstore,kvctl} /usr/local/bin/
            sed 's|^ExecStart=.*|ExecStart=kvstore|' /usr/lib/systemd/system/kvstore.service > /etc/systemd/system/kvstore.service
            systemctl reenable kvstore
            """);
        (await room.FailBlockAsync("upgrade", "PACKAGE=/releases/new.deb")).Should().Contain("no path found matching pattern /opt/kvstore/kvstore");
        await room.RunBlockAsync("to-package");
        await ExpectReleaseAsync(room, Releases.OldVersion);

        await room.RunBlockAsync("upgrade", "PACKAGE=/releases/new.deb");
        await ExpectReleaseAsync(room, Releases.NewVersion);
    }

    private static async Task ExpectReleaseAsync(MachineRoom room, string version)
    {
        var versions = await room.ShellAsync("""
            for n in $MEMBERS; do on $n '[ /proc/$(systemctl show -P MainPID kvstore)/exe -ef /usr/bin/kvstore ] && dpkg-query --show kvstore'; done
            dpkg-query --show kvstore
            dpkg-deb --show kvstore.deb
            """);
        versions.Should().Contain($"kvstore\t{version}\n", Exactly.Times(5));
    }

    private static async Task RotateAsync(MachineRoom room)
    {
        await room.ShellAsync("cp -a certs kept");
        await room.RunBlockAsync("rotate-certificates");
        await ExpectNewCertificatesAsync(room);

        // Twice, because the first time must leave the folders ready for the next.
        for (var time = 0; time < 2; time++)
        {
            await room.ShellAsync("cp -a certs/. kept");
            await room.RunBlockAsync("rotate-authority-1");
            await room.RunBlockAsync("rotate-authority-2");
            await room.RunBlockAsync("rotate-authority-3");
            await ExpectNewCertificatesAsync(room);
            await room.FailAsync("cmp kept/ca.crt certs/ca.crt");
            await room.FailAsync("kvctl --cert kept/client.crt --key kept/client.key --dial-timeout 2s --command-timeout 2s get k");
        }
    }

    private static async Task ExpectNewCertificatesAsync(MachineRoom room) => await room.ShellAsync("""
        for n in $MEMBERS; do
          openssl s_client -connect $(address $n):2379 -alpn h2 -cert certs/client.crt -key certs/client.key < /dev/null > handshake
          served=$(openssl x509 -in handshake)
          [ "$served" = "$(cat certs/member$n.crt)" ]
          [ "$served" != "$(cat kept/member$n.crt)" ]
        done
        """);
}
