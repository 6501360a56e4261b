using System.Net;
using KvStore.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;
using static KvStore.Ctl.Tests.RunningConsole;

namespace KvStore.Ctl.Tests;

[Trait("Tier", "e2e")]
public sealed class ConsoleEditTests(OneMember member)
{
    [Theory]
    [InlineData("--write", "edit", "--edit")]
    [InlineData("--write", "delete", "--edit")]
    [InlineData("--edit=false", "edit", "--edit")]
    [InlineData("--edit", "compact", "--write")]
    public async Task Change_WithoutItsOwnFlag_IsRefused(string flag, string call, string missing)
    {
        using var client = new KvClient(member.Endpoint);
        var key = $"console-refused/{flag}/{call}";
        var revision = await PutAsync(client, key, "old");
        await using var console = await StartAsync(member.Endpoint, flag);
        var answer = await console.CallAsync(
            call,
            new
            {
                key = Base64(key),
                value = Base64("new"),
                revision,
            },
            HttpStatusCode.Forbidden
        );
        answer["error"]!.ToString().Should().EndWith($"start it with {missing}");
        (await client.Kv.GetAsync(key))!.Value.ToString().Should().Be("old");
    }

    [Fact]
    public async Task Edit_KeepsTheLease_AndWritesTheExactBytes()
    {
        using var client = new KvClient(member.Endpoint);
        var lease = (await client.Lease.GrantAsync(new LeaseGrantRequest { TTL = 3600 })).ID;
        var revision = await PutAsync(client, "console-edit/leased", "old", lease);
        await using var console = await StartAsync(member.Endpoint, "--edit");
        byte[] bytes = [.. Enumerable.Range(0, 256).Select(value => (byte)value), .. "\r\n"u8];

        var answer = await console.CallAsync(
            "edit",
            new
            {
                key = Base64("console-edit/leased"),
                value = Convert.ToBase64String(bytes),
                revision,
            }
        );

        var entry = (await client.Kv.GetAsync("console-edit/leased"))!;
        entry.Value.ToArray().Should().Equal(bytes);
        (entry.Lease.Value, $"{entry.ModRevision.Value}").Should().Be((lease, (string)answer["revision"]!));
        await client.Lease.RevokeAsync(new LeaseRevokeRequest { ID = lease });
    }

    [Theory]
    [InlineData("edit")]
    [InlineData("delete")]
    public async Task Change_OfAKeyThatChangedSince_WritesNothing(string call)
    {
        using var client = new KvClient(member.Endpoint);
        var key = $"console-stale/{call}";
        var shown = await PutAsync(client, key, "shown");
        var later = await PutAsync(client, key, "later");
        await PutAsync(client, key + "/below", "kept");
        await using var console = await StartAsync(member.Endpoint, "--edit");

        (await RefusalAsync(shown))
            .Should()
            .Be($"the key was changed at revision {later}, so revision {shown} is out of date; nothing was written");
        (await client.Kv.GetAsync(key))!.Value.ToString().Should().Be("later");
        await console.CallAsync("delete", new { key = Base64(key), revision = later });
        (await RefusalAsync(later)).Should().StartWith("the key was deleted");
        (await client.Kv.CountAsync(KeyRange.Prefix(key))).Should().Be(1);

        async Task<string> RefusalAsync(string revision) =>
            (
                await console.CallAsync(
                    call,
                    new
                    {
                        key = Base64(key),
                        value = Base64("new"),
                        revision,
                    },
                    HttpStatusCode.Conflict
                )
            )["error"]!.ToString();
    }

    [Fact]
    public async Task Edit_ThatIsRepeated_SaysThatTheKeyHasTheValue()
    {
        using var client = new KvClient(member.Endpoint);
        var edit = new
        {
            key = Base64("console-repeated"),
            value = Base64("new"),
            revision = await PutAsync(client, "console-repeated", "old"),
        };
        await using var console = await StartAsync(member.Endpoint, "--edit");
        var written = (await console.CallAsync("edit", edit))["revision"];
        (await console.CallAsync("edit", edit, HttpStatusCode.Conflict))["error"]!
            .ToString()
            .Should()
            .Be($"the key already has this value, since revision {written}");
    }

    private static async Task<string> PutAsync(KvClient client, string key, string value, long lease = 0) =>
        $"{(await client.Kv.PutAsync(new PutRequest { Key = GoText.ToBytes(key), Value = GoText.ToBytes(value), Lease = lease })).Header.Revision}";
}
