using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>Tests a session whose released lock comes back with a restore.</summary>
[Trait("Tier", "e2e")]
public sealed class RestoredLockTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task ReleasedLock_BecomesFree_AndItsFenceIsNotUsedAgain(bool locksAtOnce)
    {
        using var folder = new TestFolder();
        using var member = Members.Make(Members.Ours, folder.Combine("data"), "--unsafe-no-fsync");
        member.Start();
        await member.UntilReadyAsync();
        using var client = new KvClient(member.Endpoint);
        await using var session = await client.OpenSessionAsync(TimeSpan.FromSeconds(locksAtOnce ? 3600 : 30));
        var data = $"service/{session.Lease.Value:x}";
        await client.Kv.PutAsync(data, "looks like a lock", new PutOptions { Lease = session.Lease });
        await using var kept = await session.LockAsync("kept");
        await using (await session.LockAsync("import"))
            await Kvctl.At(member.Endpoint).SucceedAsync("snapshot", "save", folder.Combine("backup.db"));
        var last = await client.LockAsync("import", TimeSpan.FromSeconds(30));
        await last.DisposeAsync();

        await member.KillAsync();
        Directory.Delete(folder.Combine("data"), recursive: true);
        await Kvctl.Plain.SucceedAsync(
            "snapshot",
            "restore",
            folder.Combine("backup.db"),
            "--data-dir",
            folder.Combine("data"),
            "--bump-revision=1000",
            "--mark-compacted"
        );
        member.Start();
        await member.UntilReadyAsync();

        if (!locksAtOnce)
            await Until.TrueAsync(async () => await client.Kv.CountAsync(KeyRange.Prefix("import/")) == 0);
        await using var again = await session.LockAsync("import", Limits.Patient());
        again.Fence.Value.Should().BeGreaterThan(last.Fence.Value);
        (await client.Kv.GetAsync(data)).Should().NotBeNull();
        (await client.Kv.GetAsync(kept.Key)).Should().NotBeNull();
    }
}
