using System.Security.Cryptography;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// A preloaded library simulates a bad sector: while a marker file exists, a read of a table fails if it would return
/// a certain value. The library can spare the member's own store, db-0, and can refuse hard links.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class UnreadableCopyTests : IDisposable
{
    private const string Source = """
        #define _GNU_SOURCE
        #include <errno.h>
        #include <fcntl.h>
        #include <stdio.h>
        #include <stdlib.h>
        #include <string.h>
        #include <sys/syscall.h>
        #include <unistd.h>
        int link(const char *file, const char *name) {
            errno = atoi(getenv("LINK_ERROR"));
            return errno ? -1 : linkat(AT_FDCWD, file, AT_FDCWD, name, 0);
        }
        ssize_t pread(int fd, void *to, size_t n, off_t at) {
            char name[64], path[4096] = "", *value = getenv("BAD_VALUE");
            ssize_t length = syscall(SYS_pread64, fd, to, n, at);
            if (length <= 0 || !memmem(to, length, value, strlen(value))) return length;
            snprintf(name, sizeof name, "/proc/self/fd/%d", fd);
            if (readlink(name, path, sizeof path - 1) <= 0 || !strstr(path, ".sst")) return length;
            if (strstr(path, getenv("SPARED")) || access(getenv("BAD_WHILE"), F_OK) != 0) return length;
            errno = EIO;
            return -1;
        }
        ssize_t pread64(int fd, void *to, size_t n, off64_t at) { return pread(fd, to, n, at); }
        """;

    /// <summary>No part of this text repeats, so compression leaves the text as it is.</summary>
    private const string BadValue = "Qz7#kW2!xV9%mJ4&";

    private const string Warning = "failed to read a copy of the store";

    private readonly TestFolder _folder = new();

    /// <summary>The errno of link(2), which decides how the store is copied.</summary>
    public enum Copying
    {
        HardLinks = 0,
        Records = 1,
        Files = 18,
    }

    private string Marker => _folder.Combine("bad");

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData(Copying.HardLinks)]
    [InlineData(Copying.Records)]
    [InlineData(Copying.Files)]
    public async Task Backup_WhoseCopyAloneIsUnreadable_Fails_AndTheMemberServesOn(Copying copying)
    {
        using var cluster = await StartAsync(copying, spared: "/db-0/");

        var failed = await SpoilAndBackUpAsync(cluster);

        failed.Errors.Should().ContainAll("cannot copy its store", "Input/output error");
        await cluster.Members[0].UntilLoggedAsync(Warning);
        await cluster.Members[0].UntilLoggedAsync("failed to send database snapshot to client");
        await cluster.Ctl().SucceedAsync("put", "key", "value");
        File.Delete(Marker);
        await cluster.Ctl().SucceedAsync("snapshot", "save", _folder.Combine("backup"));
    }

    [Fact]
    public async Task Backup_ThatMeetsDamageInASharedFile_Fails_AndTheMemberKnowsOfItUntilItHasPassed()
    {
        using var cluster = await StartAsync(Copying.HardLinks, spared: "no store");
        var member = cluster.Members[0];

        await SpoilAndBackUpAsync(cluster);

        await member.UntilLoggedAsync("the store is damaged");
        member.Process.Errors.Should().MatchRegex("the store is damaged.*/db-0/");
        await cluster.Ctl().SucceedAsync("put", "key", "value");
        File.Delete(Marker);
        await member.UntilLoggedAsync("the whole store can be read again");
        (await cluster.Ctl().SucceedAsync("endpoint", "status")).Should().NotContain("damaged");
    }

    private async Task<ProcessCluster> StartAsync(Copying copying, string spared)
    {
        var library = _folder.Combine("sector.so");
        await File.WriteAllBytesAsync(library, await HangingDisk.CompileAsync(Source));
        var environment = new Dictionary<string, string>
        {
            ["LD_PRELOAD"] = library,
            ["LINK_ERROR"] = $"{(int)copying}",
            ["BAD_VALUE"] = BadValue,
            ["BAD_WHILE"] = Marker,
            ["SPARED"] = spared,
        };
        return await ProcessCluster.StartAsync(new() { Members = 1, Environment = environment });
    }

    /// <summary>The bad value lies far from the ends of the table, which are read when the table is opened.</summary>
    private async Task<ProcessResult> SpoilAndBackUpAsync(ProcessCluster cluster)
    {
        var channel = cluster.ChannelOf(cluster.Members[0]);
        for (var i = 0; i < 20; i++)
        {
            var noise = Convert.ToBase64String(RandomNumberGenerator.GetBytes(75_000));
            await channel.PutAsync($"key{i}", i == 10 ? noise.Insert(500, BadValue) : noise);
        }

        await File.WriteAllTextAsync(Marker, "");
        return await cluster.Ctl().RunAsync("snapshot", "save", _folder.Combine("backup"));
    }
}
