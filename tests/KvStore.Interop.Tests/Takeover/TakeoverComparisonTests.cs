using System.Text;
using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.Testing;
using static KvStore.Interop.Tests.EtcdCluster;

namespace KvStore.Interop.Tests;

/// <summary>
/// Members of etcd whose databases differ. etcd's file has no checksums, so the tests change bytes in it.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class TakeoverComparisonTests
{
    internal const string Compared = "a majority has the same";

    internal const string Value = "the value of all members";

    internal static readonly RangeRequest Key = new() { Key = ByteString.CopyFromUtf8("key") };

    /// <summary>
    /// The test enables the initial corruption check, as kubeadm does. That check must not stop a member with a damaged
    /// database before the member can be repaired from its peers.
    /// </summary>
    [Fact]
    public async Task Member_ThatDiffersFromAMajority_IsRepaired_AndKeepsItsOldStore()
    {
        using var cluster = await StoppedAsync(behind: 0, "--experimental-initial-corrupt-check");
        await ChangeAsync(cluster, "m3", Value, "THE");
        await Task.WhenAll(
            Enumerable.Range(0, 2).Select(member => cluster.Start(member, Checkout.Server).UntilReadyAsync())
        );
        var odd = cluster.Start(2, Checkout.Server);
        await UntilLoggedAsync(odd, Compared);

        using var client = cluster.Client("writer", odd);
        (await client.Kv.RangeAsync(Key)).Kvs.Single().Value.ToStringUtf8().Should().Be(Value);
        await client.Kv.PutAsync(TakeoverLoad.Put("after"));
        var kept = cluster.PathOf("m3/member/snap/kvstore/db-1");
        odd.Process.Errors.Should()
            .Contain($"\"old-store\":\"{kept}\"")
            .And.Contain("differ in the table keys, first in the record key at revision 2");
        await odd.KillAsync();
        await cluster.Start(2, Checkout.Server).UntilReadyAsync();
        cluster.Members[2].Process.Errors.Should().Contain("initial corruption checking passed");
        Directory.GetFiles(kept, "*.sst").Should().NotBeEmpty();
    }

    /// <summary>
    /// m2 has a corrupted value. m1 lags behind, and so gets a copy of m2's store. The two equal stores must not count
    /// as a majority against the healthy m3.
    /// </summary>
    [Fact]
    public async Task DamagedLeader_AndItsCopy_DoNotOutvoteTheHealthyMember()
    {
        using var cluster = await StoppedAsync(behind: 1);
        await ChangeAsync(cluster, "m2", Value, "THE");
        await Task.WhenAll(
            Enumerable.Range(0, 2).Select(member => UntilLoggedAsync(cluster.Start(member, Checkout.Server), Compared))
        );
        var sound = cluster.Start(2, Checkout.Server);
        await UntilAsync(() => Raised(sound) || Fetched(sound), () => sound.Process.Errors);

        Fetched(sound).Should().BeFalse(sound.Process.Errors);
        using var client = cluster.Client(user: null, sound);
        (await client.Maintenance.AlarmsAsync()).Alarms.Should().Equal(new AlarmMember { Alarm = AlarmType.Corrupt });
    }

    internal static bool Raised(ServerProcess member) =>
        member.Process.Errors.Contains("no majority agrees", StringComparison.Ordinal);

    internal static bool Fetched(ServerProcess member) =>
        member.Process.Errors.Contains("fetching the store", StringComparison.Ordinal);

    /// <summary>
    /// Returns a stopped etcd cluster with one key. The first `behind` members stopped before the key was written.
    /// </summary>
    internal static async Task<EtcdCluster> StoppedAsync(int behind, params string[] flags)
    {
        var cluster = await StartAsync(3, _ => flags);
        try
        {
            await Task.WhenAll(cluster.Members.Take(behind).Select(static member => member.TerminateAsync()));
            var running = cluster.Members[behind..];
            using var client = cluster.Client(user: null, running[0]);
            await client.Kv.PutAsync(new PutRequest { Key = Key.Key, Value = ByteString.CopyFromUtf8(Value) });
            foreach (var member in running)
            {
                using var one = cluster.Client(user: null, member);
                await one.Kv.RangeAsync(Key);
                // Defragmentation makes etcd write the key to its database file.
                await one.Maintenance.DefragmentAsync();
            }

            await Task.WhenAll(running.Select(static member => member.KillAsync()));
            return cluster;
        }
        catch
        {
            cluster.Dispose();
            throw;
        }
    }

    internal static async Task ChangeAsync(EtcdCluster cluster, string member, string text, string newStart)
    {
        var path = cluster.PathOf(member + "/member/snap/db");
        var bytes = await File.ReadAllBytesAsync(path);
        var changed = Encoding
            .Latin1.GetString(bytes)
            .Replace(text, newStart + text[newStart.Length..], StringComparison.Ordinal);
        changed.Should().Contain(newStart);
        await File.WriteAllBytesAsync(path, Encoding.Latin1.GetBytes(changed));
    }
}
