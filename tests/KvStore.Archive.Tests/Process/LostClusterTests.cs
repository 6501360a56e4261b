using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using KvStore.Client;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>
/// All members are killed under load, and their disks deleted. KVSTORE_ARCHIVE_ROUNDS sets the number of rounds.
/// </summary>
[Collection(nameof(WholeMachine))]
[Trait("Machine", "quiet")]
[Trait("Tier", "e2e")]
public sealed class LostClusterTests(Minio minio, ITestOutputHelper output) : IClassFixture<Minio>
{
    private const int PutsPerSecond = 2000;
    private const int Writers = 100;

    private static readonly TimeSpan _promise = TimeSpan.FromSeconds(1);
    private static readonly int _rounds = int.Parse(
        Environment.GetEnvironmentVariable("KVSTORE_ARCHIVE_ROUNDS") ?? "1",
        CultureInfo.InvariantCulture
    );

    [Theory]
    [InlineData("files")]
    [InlineData("s3")]
    public async Task AllMembersAndDisksAreLost_TheArchiveHasAllButTheLastSecond(string kind)
    {
        var rate = double.MaxValue;
        for (var round = 0; round < _rounds; round++)
        {
            using var folder = new TestFolder();
            await File.WriteAllTextAsync(folder.Combine("key"), new string('5', 64));
            string[] archive =
            [
                kind == "s3" ? minio.Url($"round{round}") : "file://" + folder.Combine("archive"),
                "--archive-key-file",
                folder.Combine("key"),
            ];
            var lost = await RunUntilKilledAsync(
                archive,
                puts: (2 * PutsPerSecond) + Random.Shared.Next(PutsPerSecond)
            );
            await RestoreAndCompareAsync(folder, archive, lost);
            rate = Math.Min(rate, lost.Rate);
        }

        Assert.SkipWhen(
            rate < 0.9 * PutsPerSecond,
            $"nothing promised was lost, but this machine reached only {rate:F0} of {PutsPerSecond} puts a second"
        );
    }

    private static async Task<LostCluster> RunUntilKilledAsync(string[] archive, int puts)
    {
        using var cluster = await ProcessCluster.StartAsync(
            new() { Flags = _ => ["--archive-url", .. archive], Environment = Minio.Variables }
        );
        var members = cluster.Members;
        using var killed = new CancellationTokenSource();
        await Until.TrueAsync("a base", () =>
            Task.FromResult(
                members.Any(static member => member.Process.Errors.Contains("wrote a base", StringComparison.Ordinal))
            )
        );
        using var client = new KvClient(
            ArchivingMember.OptionsFor(members[0]) with
            {
                Endpoints = [.. members.Select(static member => "http://" + member.Endpoint)],
            }
        );
        var acknowledged = new ConcurrentDictionary<string, (long Revision, long At)>();
        var started = Stopwatch.GetTimestamp();
        var writers = Enumerable
            .Range(0, Writers)
            .Select(writer => WriteAsync(client, writer, started, acknowledged, killed.Token))
            .ToList();

        await Until.TrueAsync("the first puts", () => Task.FromResult(acknowledged.Count >= puts));
        var hash = await client.Maintenance.HashKvAsync(new HashKVRequest());
        var hashed = Stopwatch.GetTimestamp();
        await Until.TrueAsync("the hashed revision is promised", () =>
            Task.FromResult(Stopwatch.GetElapsedTime(hashed) > _promise)
        );
        var killedAt = Stopwatch.GetTimestamp();
        await Task.WhenAll(members.Select(static member => member.KillAsync()));
        await killed.CancelAsync();
        await Task.WhenAll(writers);
        return new LostCluster(
            acknowledged,
            killedAt,
            hash,
            acknowledged.Count / Stopwatch.GetElapsedTime(started, killedAt).TotalSeconds
        );
    }

    /// <summary>Puts keys at a fixed average rate: after a delay, the writer catches up.</summary>
    private static async Task WriteAsync(
        KvClient client,
        int writer,
        long started,
        ConcurrentDictionary<string, (long, long)> acknowledged,
        CancellationToken killed
    )
    {
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(10));
        for (var number = writer; !killed.IsCancellationRequested; number += Writers)
        {
            while (Stopwatch.GetElapsedTime(started).TotalSeconds * PutsPerSecond < number)
                await pace.WaitForNextTickAsync(CancellationToken.None);
            var key = $"key/{number:d8}";
            try
            {
                var request = new PutRequest
                {
                    Key = Ctl.GoText.ToBytes(key),
                    Value = Ctl.GoText.ToBytes(key.PadRight(256)),
                };
                acknowledged[key] = (
                    (await client.Kv.PutAsync(request, killed)).Header.Revision,
                    Stopwatch.GetTimestamp()
                );
            }
            catch (Exception failed) when (failed is GrpcException or OperationCanceledException)
            {
                // The put's outcome is unknown, so the key does not count as acknowledged.
            }
        }
    }

    private async Task RestoreAndCompareAsync(TestFolder folder, string[] archive, LostCluster lost)
    {
        using var member = ServerProcess.OneMember(Checkout.Server, folder.Combine("restored"));
        var restore = await ChildProcess.RunAsync(
            Checkout.Ctl,
            ["archive", "restore", .. archive, "--bump-revision", "0", .. ArchivingMember.RestoreFlags(member)],
            environment: Minio.Variables
        );
        restore.ExitCode.Should().Be(0, restore.ToString());
        member.Start();
        await member.UntilReadyAsync();
        using var client = new KvClient(ArchivingMember.OptionsFor(member));

        var pairs = (
            await client.Kv.RangeAsync(new RangeRequest { Key = KeyRanges.FromKey, RangeEnd = KeyRanges.FromKey })
        ).Kvs;
        var restored = pairs
            .Where(pair => pair.Value.ToStringUtf8() == pair.Key.ToStringUtf8().PadRight(256))
            .ToDictionary(pair => pair.Key.ToStringUtf8(), pair => pair.ModRevision);
        var missing = lost
            .Acknowledged.Where(put => restored.GetValueOrDefault(put.Key) != put.Value.Revision)
            .Select(put => put.Value.At)
            .Append(lost.KilledAt);
        var loss = Stopwatch.GetElapsedTime(missing.Min(), lost.KilledAt);
        output.WriteLine($"{lost.Rate:F0} puts a second; lost the last {loss.TotalMilliseconds:F0} ms");
        loss.Should().BeLessThanOrEqualTo(_promise);
        (await client.Maintenance.HashKvAsync(new HashKVRequest { Revision = lost.Hash.HashRevision }))
            .Hash.Should()
            .Be(lost.Hash.Hash);
    }

    private sealed record LostCluster(
        ConcurrentDictionary<string, (long Revision, long At)> Acknowledged,
        long KilledAt,
        HashKVResponse Hash,
        double Rate
    );
}
