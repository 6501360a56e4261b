using System.Globalization;
using Google.Protobuf;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests that a member that is only busy does not count as unhealthy. Set KVSTORE_LOAD_MINUTES=10 to run the test.
/// </summary>
[Collection(nameof(WholeMachine))]
[Trait("Tier", "soak")]
public sealed class FullLoadTests(ITestOutputHelper output)
{
    private const int CallersOfAMember = 128;
    private const int Keys = 200_000;

    /// <summary>
    /// Regular compaction keeps the store below its quota. It also adds background work: deleting old revisions, and
    /// merging RocksDB's files.
    /// </summary>
    private static readonly TimeSpan _compactInterval = TimeSpan.FromSeconds(10);

    private long _answers;

    public static bool IsAskedFor => Minutes is not null;

    private static string? Minutes => Environment.GetEnvironmentVariable("KVSTORE_LOAD_MINUTES");

    [Fact(Skip = "set KVSTORE_LOAD_MINUTES", SkipUnless = nameof(IsAskedFor))]
    public async Task FullLoad_WithoutFaults_CausesNoElection()
    {
        using var cluster = await ProcessCluster.StartAsync(new() { HasHangingDisks = true });
        var before = await cluster.UntilSoundAsync();
        using var over = new CancellationTokenSource(
            TimeSpan.FromMinutes(double.Parse(Minutes!, CultureInfo.InvariantCulture))
        );

        var callers = cluster.Members.SelectMany(member =>
            Enumerable.Range(0, CallersOfAMember).Select(_ => CallAsync(cluster.ChannelOf(member), over.Token))
        );
        await Task.WhenAll([.. callers, CompactAsync(cluster.ChannelOf(cluster.Members[0]), over.Token)]);

        output.WriteLine($"{_answers} calls were answered");
        var after = await cluster.UntilSoundAsync();
        (after.Leader.Name, after.Term).Should().Be((before.Leader.Name, before.Term));
        await cluster.AssertAgreeAsync();
    }

    /// <summary>
    /// Sends each call as soon as the last is answered: mostly small puts, some large ones, reads, and deletions of a
    /// thousand keys.
    /// </summary>
    private async Task CallAsync(GrpcChannel channel, CancellationToken until)
    {
        while (!until.IsCancellationRequested)
        {
            var key = FormattableString.Invariant($"load/{Random.Shared.Next(Keys):d6}");
            var thousand = new DeleteRangeRequest
            {
                Key = ByteString.CopyFromUtf8(key[..^3]),
                RangeEnd = ByteString.CopyFromUtf8(key[..^3] + ":"),
            };
            Task call = Random.Shared.Next(10_000) switch
            {
                < 2 => channel.UnaryAsync(
                    GrpcPaths.DeleteRange,
                    thousand,
                    DeleteRangeResponse.Parser,
                    cancellationToken: CancellationToken.None
                ),
                < 12 => channel.PutAsync(key, new string('v', 200_000)),
                < 2_000 => channel.GetAsync(key),
                _ => channel.PutAsync(key, new string('v', 256)),
            };
            await call;
            Interlocked.Increment(ref _answers);
        }
    }

    private static async Task CompactAsync(GrpcChannel channel, CancellationToken until)
    {
        using var pace = new PeriodicTimer(_compactInterval);
        using var ending = until.Register(pace.Dispose);
        while (await pace.WaitForNextTickAsync(CancellationToken.None))
        {
            var request = new CompactionRequest { Revision = (await channel.GetAsync("absent")).Header.Revision };
            await channel.UnaryAsync(
                GrpcPaths.Compact,
                request,
                CompactionResponse.Parser,
                cancellationToken: CancellationToken.None
            );
        }
    }
}
