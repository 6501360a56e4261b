using System.Buffers.Binary;
using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.Testing;
using static KvStore.Server.Tests.SmallMembers;

namespace KvStore.Server.Tests;

/// <summary>Clients that open many streams on one connection, as jetcd does with one for each watch.</summary>
[Trait("Tier", "e2e")]
public sealed class ManyStreamsTests
{
    private const int RoundCalls = 100;

    private static readonly byte[] _create = new WatchRequest
    {
        CreateRequest = new() { Key = Bytes("key") },
    }.ToByteArray();

    private int _lastStream = -1;

    [Theory]
    [InlineData(128, "0", 4096)]
    [InlineData(1024, "4294967295", 10_752)]
    [InlineData(128, "50000", 50_000)]
    [InlineData(128, "4294967294", int.MaxValue / 8)]
    public async Task StreamLimit_IsThatOfTheFlag_OrFollowsFromTheBudget(long mebibytes, string flag, int expected)
    {
        const byte MaxConcurrentStreams = 3;
        using var cluster = await StartAsync([mebibytes], further: $"--max-concurrent-streams={flag}");
        using var wire = await ConnectAsync(cluster);

        var settings = await wire.UntilAsync(Http2Frame.Settings);

        var limit = settings.Payload.Chunk(6).Single(static setting => setting[1] == MaxConcurrentStreams);
        BinaryPrimitives.ReadInt32BigEndian(limit.AsSpan(2)).Should().Be(expected);
        (await WatchRoundAsync(wire)).Should().Be(RoundCalls);
    }

    [Fact]
    public async Task FiveThousandOpenWatches_AllGetTheirEvent()
    {
        const int Watches = 5000;
        using var cluster = await StartAsync([512]);
        using var wire = await ConnectAsync(cluster);
        for (var opened = 0; opened < Watches; opened += RoundCalls)
            (await WatchRoundAsync(wire)).Should().Be(RoundCalls);

        await PutAsync(cluster.OpenChannel(0), "key", Bytes("value"));

        var told = new HashSet<int>();
        for (var i = 0; i < Watches; i++)
            told.Add((await wire.UntilAsync(Http2Frame.Data)).Stream);
        told.Should().HaveCount(Watches);
    }

    [Fact]
    public async Task LastStream_IsLoggedWithItsRemedy()
    {
        const string Message = "too many streams on a connection";
        using var cluster = await StartAsync([128], further: $"--max-concurrent-streams={RoundCalls}");
        using var wire = await ConnectAsync(cluster);

        await WatchRoundAsync(wire);

        await cluster.Members[0].UntilLoggedAsync(Message);
        var lines = cluster.Members[0].Process.Errors.Split('\n');
        var line = lines.Single(static line => line.Contains(Message, StringComparison.Ordinal));
        line.Should().ContainAll($"\"streams-max\":{RoundCalls}", "raise --max-concurrent-streams");
    }

    /// <summary>A refused call holds no memory once its client has ended it.</summary>
    [Fact]
    public async Task CallsBeyondTheMemory_AreRefused_AndTheConnectionStays()
    {
        using var cluster = await StartAsync([64]);
        using var wire = await ConnectAsync(cluster);
        var created = 0;

        for (var opened = 0; opened < 4000; opened += RoundCalls)
            created += await WatchRoundAsync(wire);

        created.Should().BeInRange(1000, 2000);
        await cluster.Members[0].UntilLoggedAsync("connection_memory");
        cluster.Members[0].Process.Errors.Should().NotContain("not enough memory for all clients");
    }

    private static async Task<Http2Wire> ConnectAsync(ProcessCluster cluster)
    {
        var wire = await Http2Wire.ConnectAsync(cluster.Members[0].ClientPort);
        await wire.SendAsync(Http2Wire.Hello);
        return wire;
    }

    /// <summary>Asks for watches, each on a half-closed stream of its own. Returns how many were created.</summary>
    private async Task<int> WatchRoundAsync(Http2Wire wire)
    {
        var unanswered = new HashSet<int>();
        var calls = new List<byte>();
        while (unanswered.Count < RoundCalls)
        {
            _lastStream += 2;
            unanswered.Add(_lastStream);
            calls.AddRange(Http2Wire.Call(_lastStream, FloodedMember.Watch, _create));
        }

        await wire.SendAsync([.. calls]);
        var created = 0;
        while (unanswered.Count > 0)
        {
            var frame = await wire.ReadAsync() ?? throw new EndOfStreamException("the member closed the connection");
            var isCreated = frame.Type == Http2Frame.Data;
            var isRefused = frame.Type == Http2Frame.ResetStream || (frame.Flags & Http2Frame.EndStream) != 0;
            created += isCreated ? 1 : 0;
            if (isCreated || isRefused)
                unanswered.Remove(frame.Stream);
        }

        return created;
    }
}
