using System.Buffers.Binary;
using System.Diagnostics;
using System.Globalization;
using Google.Protobuf;
using KvStore.Archive.Stores;
using KvStore.Client;
using KvStore.Grpc;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;
using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>
/// Three members with memory budgets of 512 MiB write 4 MB a second while the archive's store is unavailable. Meanwhile
/// the leader is killed, and later all members. KVSTORE_OUTAGE_SECONDS sets how long the test writes during the outage.
/// </summary>
[Collection(nameof(WholeMachine))]
[Trait("Tier", "e2e")]
public sealed class OutageTests(ITestOutputHelper output) : IDisposable
{
    private const int Keys = 50;
    private const int ValueBytes = 100_000;
    private const int PutsPerSecond = 40;
    private const int Moments = 20;

    private static readonly int _seconds = int.Parse(
        Environment.GetEnvironmentVariable("KVSTORE_OUTAGE_SECONDS") ?? "6",
        CultureInfo.InvariantCulture
    );

    private readonly TestFolder _folder = new();
    private readonly Random _chance = new(
        int.Parse(Environment.GetEnvironmentVariable("KVSTORE_SEED") ?? "1", CultureInfo.InvariantCulture)
    );

    /// <summary>Each put's revision, with a timestamp taken between its response and the next put.</summary>
    private readonly List<(Revision Revision, DateTime Time)> _puts = [];

    private string Url => "file://" + _folder.Combine("share/archive");

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task Outage_WithKills_LeavesNoGap_AndRevisionsAndTimesAreRestored()
    {
        Directory.CreateDirectory(_folder.Combine("share/archive"));
        using var cluster = await ProcessCluster.StartAsync(
            new() { Flags = _ => ["--archive-url", Url, "--memory-bytes", "512MiB"] }
        );
        using var client = new KvClient(
            ArchivingMember.OptionsFor(cluster.Members[0]) with
            {
                Endpoints = [.. cluster.Members.Select(static member => "http://" + member.Endpoint)],
            }
        );
        await UntilArchivedAsync(cluster);

        // Makes the archive unavailable by swapping its parent folder for a file.
        Directory.Move(_folder.Combine("share"), _folder.Combine("away"));
        await File.WriteAllTextAsync(_folder.Combine("share"), "");
        await WriteAsync(client, _seconds / 3);
        var leader = await cluster.LeaderAsync();
        using var atLeader = new KvClient(ArchivingMember.OptionsFor(leader));
        var status = await atLeader.Maintenance.StatusAsync();
        output.WriteLine($"after a third of the outage: {status.Archive}");
        status.Archive.QueueBytes.Should().BeGreaterThan(_seconds / 6 * PutsPerSecond * ValueBytes);
        status.Archive.QueueSecondsLeft.Should().BePositive();
        await leader.KillAsync();
        await WriteAsync(client, _seconds / 6);
        await cluster.StartMembersAsync(leader);
        await WriteAsync(client, _seconds / 6);
        await Task.WhenAll(cluster.Members.Select(static member => member.KillAsync()));
        await cluster.StartAllAsync();
        await WriteAsync(client, _seconds / 3);
        File.Delete(_folder.Combine("share"));
        Directory.Move(_folder.Combine("away"), _folder.Combine("share"));
        var back = Stopwatch.StartNew();
        var history = await UntilArchivedAsync(cluster);
        output.WriteLine($"{_puts.Count} puts were archived {back.Elapsed.TotalSeconds:F0} s after the store was back");

        using var reader = new ArchiveReader(
            ArchiveUrl.Parse(Url).Open(),
            Convert.ToUInt64(history, 16),
            ArchiveKeys.None
        );
        ArchiveSpans.Of(reader).Should().ContainSingle();
        for (var i = 0; i < 2 * Moments; i++)
        {
            var last = _chance.Next(Keys, _puts.Count);
            var moment =
                i % 2 == 0
                    ? new ArchiveMoment.AtRevision(_puts[last].Revision)
                    : (ArchiveMoment)new ArchiveMoment.AtTime(_puts[last].Time);
            NumbersAt(reader, moment)
                .Should()
                .BeEquivalentTo(Enumerable.Range(last - Keys + 1, Keys), moment.ToString());
        }
    }

    /// <summary>Replays the archive up to the moment, and returns the sequence number of each key's last put.</summary>
    private static Dictionary<ByteString, int>.ValueCollection NumbersAt(ArchiveReader reader, ArchiveMoment moment)
    {
        var numbers = new Dictionary<ByteString, int>();
        ArchiveReplay
            .To(reader, moment)
            .Run(
                version =>
                {
                    var pair = KeyValue.Parser.ParseFrom(version.Pair.Span);
                    numbers[pair.Key] = BinaryPrimitives.ReadInt32BigEndian(pair.Value.Span);
                },
                static _ => { }
            );
        return numbers.Values;
    }

    /// <summary>Sends puts one at a time, and retries each put until it is acknowledged.</summary>
    private async Task WriteAsync(KvClient client, int seconds)
    {
        using var pace = new PeriodicTimer(TimeSpan.FromSeconds(1.0 / PutsPerSecond));
        var value = new byte[ValueBytes];
        for (var end = _puts.Count + (seconds * PutsPerSecond); _puts.Count < end; await pace.WaitForNextTickAsync())
        {
            _chance.NextBytes(value);
            BinaryPrimitives.WriteInt32BigEndian(value, _puts.Count);
            try
            {
                var answer = await client.Kv.PutAsync(
                    new PutRequest
                    {
                        Key = ByteString.CopyFromUtf8($"/pods/{_puts.Count % Keys}"),
                        Value = ByteString.CopyFrom(value),
                    }
                );
                _puts.Add((new Revision(answer.Header.Revision), DateTime.UtcNow));
            }
            catch (GrpcException failed) when (failed.Code == StatusCode.Unavailable)
            {
                output.WriteLine(failed.Message);
            }
        }
    }

    private static async Task<string> UntilArchivedAsync(ProcessCluster cluster)
    {
        using var leader = new KvClient(ArchivingMember.OptionsFor(await cluster.LeaderAsync()));
        return (await Until.ArchivedAsync(leader)).History;
    }
}
