using System.Collections.Concurrent;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.Testing;
using static KvStore.Server.Tests.SmallMembers;

namespace KvStore.Server.Tests;

/// <summary>
/// Clients that each ask for more than a member's memory, in an order that a seed gives. Refusals and closed
/// connections are expected.
/// </summary>
/// <param name="cluster">Members without TLS.</param>
/// <param name="scale">Multiplies the numbers of calls and connections; 1 is for 64 or 128 MiB.</param>
internal sealed class HostileMix(ProcessCluster cluster, int scale)
{
    private const int Large = 1_400_000;

    private static readonly ByteString _value = Noise(Large);

    private readonly GrpcChannel[] _channels =
    [
        .. Enumerable.Range(0, 4 * cluster.Members.Count).Select(i => cluster.OpenChannel(i % cluster.Members.Count)),
    ];

    private long _compacted = 1;

    /// <summary>How often each outcome occurred, by the kind of load.</summary>
    public ConcurrentDictionary<string, int> Outcomes { get; } = new(StringComparer.Ordinal);

    private Func<Round, Task>[] Kinds =>
        [
            WriteLargeAsync,
            ReadLargeAsync,
            ReadNothingAsync,
            WatchWithoutReadingAsync,
            ConnectAsync,
            OpenStreamsAsync,
            SendHalfAsync,
            UseJsonAsync,
            WatchLongKeysAsync,
            DeleteWithValuesAsync,
            UseLargeTransactionsAsync,
            RewriteGrowingValuesAsync,
            EndLeasesAsync,
            WatchThePastAsync,
            DeleteUnderManyWatchersAsync,
            LeaveStreamsOpenAsync,
            WriteManyAsync,
            AskForSnapshotsAsync,
        ];

    public async Task FillAsync()
    {
        for (var key = 0; key < 24 * scale; key++)
            await PutAsync(_channels[0], $"large/{key}", _value);
        await Task.WhenAll(
            Enumerable
                .Range(0, 20)
                .Select(async writer =>
                {
                    for (var key = writer; key < 500; key += 20)
                        await PutAsync(_channels[0], $"small/{key}", Noise(4096, key));
                })
        );
    }

    /// <summary>
    /// Runs several kinds of load at once in each round. Every kind runs once before any kind is repeated.
    /// </summary>
    public async Task RunAsync(int seed, int atOnce, int rounds, TimeSpan roundTime)
    {
        var chance = new Random(seed);
        var deck = new Queue<Func<Round, Task>>();
        var before = _compacted;
        for (var round = 0; round < rounds; round++)
        {
            using var over = new CancellationTokenSource(roundTime);
            var member = chance.Next(cluster.Members.Count);
            var loads = new List<Task>();
            for (var i = 0; i < atOnce; i++)
            {
                if (deck.Count == 0)
                    deck = new(Kinds.OrderBy(_ => chance.Next()));
                var kind = deck.Dequeue();
                var own = new Round(member, new Random(chance.Next()), over.Token);
                Outcomes.AddOrUpdate(kind.Method.Name, 1, static (_, count) => count + 1);
                loads.Add(Task.Run(() => kind(own)));
            }

            await Task.WhenAll(loads);
            cluster.AssertAllLive();
            var revision = (await EventuallyAsync(() => EndRoundAsync(_channels[member]))).Header.Revision;
            // Compact only up to the start of this round of load, so that watchers of past revisions have events to
            // read.
            await TryAsync("compact", () => CompactAsync(_channels[member], _compacted = Math.Max(_compacted, before)));
            before = revision;
        }
    }

    /// <summary>
    /// Ends a round of load with a put. On a fast machine, one round can write enough keys to raise the NOSPACE alarm.
    /// The manual's remedy (delete, compact, disarm) must then work.
    /// </summary>
    private async Task<PutResponse> EndRoundAsync(GrpcChannel channel)
    {
        try
        {
            return await PutAsync(channel, "round", ByteString.Empty);
        }
        catch (GrpcException full) when (full.Status.Message == EtcdErrors.NoSpace.Text)
        {
            var deleted = await DeleteLeasedAsync(channel);
            await TryAsync("compact when full", () => CompactAsync(channel, _compacted = deleted.Header.Revision));
            await DisarmAsync(channel);
            throw;
        }
    }

    private static Task<DeleteRangeResponse> DeleteLeasedAsync(GrpcChannel channel) =>
        CallAsync(
            channel,
            "KV/DeleteRange",
            new DeleteRangeRequest { Key = Bytes("leased/"), RangeEnd = Bytes("leased0") },
            DeleteRangeResponse.Parser
        );

    private Task WriteLargeAsync(Round round) =>
        RepeatAsync(round, "write", 40, (channel, chance) =>
            PutAsync(
                channel,
                $"large/{chance.Next(24)}",
                UnsafeByteOperations.UnsafeWrap(_value.Memory[..chance.Next(20_000, Large)])
            )
        );

    private Task ReadLargeAsync(Round round) => RepeatAsync(round, "read", 12, (channel, chance) =>
        {
            var range = All(chance.Next(2) == 0 ? "large/" : "small/");
            range.Limit = chance.Next(3) == 0 ? 0 : chance.Next(1, 500 * scale) / (range.Key[0] == 'l' ? 50 : 1) + 1;
            range.SortOrder = chance.Next(4) == 0 ? RangeRequest.Types.SortOrder.Descend : default;
            return RangeAsync(channel, range);
        });

    private Task DeleteWithValuesAsync(Round round) => RepeatAsync(round, "delete", 2, async (channel, _) =>
        {
            for (var key = 0; key < 12 && !round.Over.IsCancellationRequested; key++)
                await PutAsync(channel, $"large/x{key}", _value);
            var delete = new DeleteRangeRequest
            {
                Key = Bytes("large/x"),
                RangeEnd = Bytes("large/y"),
                PrevKv = true,
            };
            await CallAsync(channel, "KV/DeleteRange", delete, DeleteRangeResponse.Parser);
        });

    private Task UseLargeTransactionsAsync(Round round) => RepeatAsync(round, "txn", 4, static (channel, chance) =>
        {
            var sorted = new RangeRequest(All(""))
            {
                Key = Bytes("a"),
                SortOrder = RangeRequest.Types.SortOrder.Descend,
            };
            sorted.SortTarget = (RangeRequest.Types.SortTarget)chance.Next(5);
            var txn = LargeEffectTests.Rewrite("large/", keys: 1 << chance.Next(5));
            foreach (var op in txn.Success)
                op.RequestPut.PrevKv = chance.Next(2) == 0;
            txn.Success.Add(new RequestOp { RequestRange = chance.Next(2) == 0 ? sorted : All("small/") });
            return LargeEffectTests.TxnAsync(
                channel,
                chance.Next(2) == 0 ? txn : new() { Success = { new RequestOp { RequestTxn = txn } } }
            );
        });

    /// <summary>
    /// Sends a transaction that rewrites keys while the puts that make their values large are still in flight.
    /// </summary>
    private Task RewriteGrowingValuesAsync(Round round) => RepeatAsync(round, "rewrite", 1, async (channel, _) =>
        {
            await Task.WhenAll(
                Enumerable.Range(0, 24).Select(key => PutAsync(channel, $"large/g{key}", ByteString.Empty))
            );
            await Task.WhenAll([
                .. Enumerable
                    .Range(0, 24)
                    .Select(key => PutAsync(_channels[key % _channels.Length], $"large/g{key}", _value)),
                LargeEffectTests.TxnAsync(channel, LargeEffectTests.Rewrite("large/g", keys: 24)),
            ]);
        });

    /// <summary>Leases with many keys expire together, and a watcher wants the previous values of those keys.</summary>
    private Task EndLeasesAsync(Round round) =>
        Task.WhenAll(RepeatAsync(round, "lease", 4, static async (channel, chance) =>
            {
                var lease = await LargeEffectTests.GrantAsync(channel, seconds: 1);
                var txn = LargeEffectTests.Attach(lease, first: 100 * chance.Next(40), keyBytes: 100);
                txn.Success[0].RequestPut.Value = _value;
                await LargeEffectTests.TxnAsync(channel, txn);
            }), HoldAsync(round, connections: 4, streams: 4, static (stream, _) => Watch(
                    stream,
                    new()
                    {
                        Key = Bytes("leased/"),
                        RangeEnd = Bytes("leased0"),
                        PrevKv = true,
                    }
                )));

    private Task WatchThePastAsync(Round round) =>
        HoldAsync(round, connections: 40, streams: 12, (stream, chance) => Watch(
                stream,
                new()
                {
                    Key = Bytes($"large/{chance.Next(24)}"),
                    RangeEnd = Bytes(chance.Next(2) == 0 ? "" : "z"),
                    PrevKv = true,
                    StartRevision = _compacted + chance.Next(9),
                }
            ));

    /// <summary>
    /// Deletes keys under many watchers. Each watcher of a connection has a different range that covers all of these
    /// keys.
    /// </summary>
    private Task DeleteUnderManyWatchersAsync(Round round) =>
        Task.WhenAll(
            HoldAsync(round, connections: 2, streams: 400, static (stream, _) =>
                Watch(stream, new() { Key = Bytes("leased/"), RangeEnd = Bytes($"m{stream}") })
            ),
            RepeatAsync(round, "empty", 1, static async (channel, _) =>
            {
                await Task.WhenAll(
                    Enumerable
                        .Range(0, 100)
                        .Select(part =>
                            LargeEffectTests.TxnAsync(channel, LargeEffectTests.Attach(0, 100 * part, keyBytes: 20))
                        )
                );
                await DeleteLeasedAsync(channel);
            })
        );

    /// <summary>
    /// Opens calls that the server ends at once, but never closes the client's side of their streams.
    /// </summary>
    private Task LeaveStreamsOpenAsync(Round round) =>
        HoldAsync(round, connections: 8, streams: 4000, static (stream, chance) =>
            chance.Next(2) == 0
                ? Http2Wire.Headers(stream, Http2Wire.Head("/etcdserverpb.KV/Unknown"))
                : Http2Wire.Call(stream, FloodedMember.Range, FloodedMember.RangeOfKey, isLast: false)
        );

    /// <summary>Sends many puts that are just below the size at which a write must wait for memory.</summary>
    private Task WriteManyAsync(Round round) =>
        RepeatAsync(round, "many", 300, static (channel, chance) =>
            PutAsync(channel, $"large/m{chance.Next(100)}", UnsafeByteOperations.UnsafeWrap(_value.Memory[..32_000]))
        );

    private Task AskForSnapshotsAsync(Round round) =>
        HoldAsync(round, connections: 10, streams: 20, static (stream, chance) =>
            Http2Wire.Call(
                stream,
                "/etcdserverpb."
                    + chance.GetItems(["Maintenance/Snapshot", "Maintenance/HashKV", "Lease/LeaseLeases"], 1)[0],
                []
            )
        );

    private static byte[] Watch(int stream, WatchCreateRequest watch) =>
        Http2Wire.Call(
            stream,
            FloodedMember.Watch,
            new WatchRequest { CreateRequest = watch }.ToByteArray(),
            isLast: false
        );

    private Task ReadNothingAsync(Round round) => HoldAsync(round, connections: 40, streams: 200, (stream, chance) =>
        {
            var range = All(chance.Next(4) == 0 ? "large/" : "small/");
            range.Limit = (long)Math.Pow(2, chance.Next(10));
            return Http2Wire.Call(
                stream,
                chance.Next(8) == 0 ? GrpcPaths.RangeStream : FloodedMember.Range,
                range.ToByteArray()
            );
        });

    private Task WatchWithoutReadingAsync(Round round) =>
        Task.WhenAll(WriteLargeAsync(round), HoldAsync(round, connections: 40, streams: 12, (stream, chance) =>
            {
                var watch = new WatchCreateRequest
                {
                    Key = Bytes($"large/{chance.Next(24)}"),
                    PrevKv = chance.Next(2) == 0,
                };
                if (chance.Next(4) == 0)
                {
                    watch.Key = Bytes("a");
                    watch.RangeEnd = Bytes("z");
                }
                return Watch(stream, watch);
            }));

    private Task WatchLongKeysAsync(Round round) =>
        HoldAsync(round, connections: 30, streams: 100, static (stream, chance) =>
            Watch(stream, new() { Key = Noise(16_000, chance.Next()) })
        );

    private Task ConnectAsync(Round round) =>
        HoldAsync(round, connections: 1000, streams: 1, static (stream, _) =>
            Http2Wire.Call(stream, FloodedMember.Range, FloodedMember.RangeOfKey)
        );

    private Task OpenStreamsAsync(Round round) =>
        HoldAsync(round, connections: 8, streams: 2000, static (stream, chance) =>
            Http2Wire.Headers(
                stream,
                [
                    .. Http2Wire.Head(FloodedMember.Watch),
                    .. Http2Wire.Literal("x-long", new string('x', chance.Next(20) == 0 ? 60_000 : 1)),
                ]
            )
        );

    /// <summary>Each request announces a megabyte, and stops after a part of it.</summary>
    private Task SendHalfAsync(Round round) => HoldAsync(round, connections: 40, streams: 60, static (stream, chance) =>
        {
            var part = new byte[16_000];
            part[2] = 0x10;
            var frame = Http2Wire.Frame(Http2Frame.Data, 0, stream, part);
            return
            [
                .. Http2Wire.Headers(stream, Http2Wire.Head(FloodedMember.Put)),
                .. Enumerable.Repeat(frame, chance.Next(1, 5)).SelectMany(static bytes => bytes),
            ];
        });

    /// <summary>
    /// Sends large puts, truncated puts, ranges and watches over HTTP/1.1, and never reads the responses.
    /// </summary>
    private Task UseJsonAsync(Round round)
    {
        const string Keys = """{"key":"bGFyZ2Uv","range_end":"bGFyZ2Uw"}""";
        static byte[] Post(string path, string json) =>
            Encoding.ASCII.GetBytes(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"POST /v3/{path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {json.Length}\r\n\r\n{json}"
                )
            );
        var put = Post("kv/put", $$"""{"key":"bGFyZ2UvMQ==","value":"{{_value.ToBase64()}}"}""");
        byte[][] requests =
        [
            put,
            put[..^1000],
            Post("kv/range", Keys[..^1] + ""","limit":1}"""),
            Post("watch", $$"""{"create_request":{{Keys}}}"""),
        ];
        return Task.WhenAll(
            Enumerable
                .Range(0, 80 * scale)
                .Select(async i =>
                {
                    using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { ReceiveBufferSize = 4096 };
                    try
                    {
                        await socket.ConnectAsync(
                            IPAddress.Loopback,
                            cluster.Members[round.Member].ClientPort,
                            round.Over
                        );
                        await socket.SendAsync(requests[i % requests.Length], round.Over);
                        await round.UntilOverAsync();
                    }
                    catch (Exception ended) when (ended is SocketException or OperationCanceledException)
                    {
                        // The member has closed the connection, or the round is over.
                    }
                })
        );
    }

    /// <summary>Opens connections and streams, reads nothing, and stays until the round is over.</summary>
    private async Task HoldAsync(Round round, int connections, int streams, Func<int, Random, byte[]> open)
    {
        var frames = new MemoryStream();
        frames.Write(Http2Wire.Hello);
        for (var stream = 1; stream < 2 * streams; stream += 2)
            frames.Write(open(stream, new Random(round.Chance.Next())));
        var bytes = frames.ToArray();
        await Task.WhenAll(
            Enumerable
                .Range(0, Math.Min(connections * scale, ProcessFigures.DescriptorLimit / 4))
                .Select(async _ =>
                {
                    using var wire = await Http2Wire.TryConnectAsync(cluster.Members[round.Member].ClientPort);
                    try
                    {
                        if (wire is not null && await wire.SendAsync(bytes, round.Over))
                            await round.UntilOverAsync();
                    }
                    catch (OperationCanceledException)
                    {
                        // The round is over.
                    }
                })
        );
    }

    private Task RepeatAsync(Round round, string kind, int callers, Func<GrpcChannel, Random, Task> call) =>
        Task.WhenAll(
            Enumerable
                .Range(0, callers * scale)
                .Select(async caller =>
                {
                    var chance = new Random(caller);
                    using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(50));
                    while (!round.Over.IsCancellationRequested && await pace.WaitForNextTickAsync())
                        await TryAsync(kind, () => call(_channels[chance.Next(_channels.Length)], chance));
                })
        );

    private async Task TryAsync(string kind, Func<Task> call)
    {
        var outcome = "done";
        try
        {
            await call();
        }
        catch (GrpcException refused)
        {
            outcome = refused.Status.Code == StatusCode.Unavailable ? "unavailable" : refused.Status.Message;
        }

        Outcomes.AddOrUpdate($"{kind}: {outcome}", 1, static (_, count) => count + 1);
    }

    private sealed record Round(int Member, Random Chance, CancellationToken Over)
    {
        public Task UntilOverAsync() => new TaskCompletionSource().Task.WaitAsync(Over);
    }
}
