using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>A preloaded library makes link(2) fail in the member, as on FAT and in many shared folders.</summary>
[Trait("Tier", "e2e")]
public sealed class NoHardLinksTests
{
    private const string Source = """
        #include <errno.h>
        int link(const char *file, const char *name) { errno = EPERM; return -1; }
        """;

    [Fact]
    public async Task Backup_HasTheData_AndTheMemberServesOn()
    {
        using var folder = new TestFolder();
        var library = folder.Combine("links.so");
        await File.WriteAllBytesAsync(library, await HangingDisk.CompileAsync(Source));
        using var member = ServerProcess
            .OneMember(Checkout.Server, folder.Combine("data"))
            .In(new Dictionary<string, string> { ["LD_PRELOAD"] = library });
        member.Start();
        await member.UntilReadyAsync();

        var kvctl = Kvctl.At(member.Endpoint);
        await kvctl.SucceedAsync("put", "key", "saved value");
        await kvctl.SucceedAsync("snapshot", "save", folder.Combine("backup"));
        await kvctl.SucceedAsync("put", "key", "later value");

        (await File.ReadAllTextAsync(folder.Combine("backup"))).Should().Contain("saved value");
    }
}
