using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>Reads in pages from members that each cannot read some keys.</summary>
public sealed class DamagedPageTests
{
    private static readonly string[] _keys = [.. Enumerable.Range(100, 900).Select(static number => $"k{number}")];

    private int _calls;

    [Fact]
    public async Task Page_ThatMeetsDamageOnEveryMember_IsReadInParts_AndLaterPagesGrowAgain()
    {
        await using var first = await StartAsync(unreadable: "k110");
        await using var second = await StartAsync(unreadable: "k111");
        using var client = new KvClient(new KvClientOptions { Endpoints = [first.Endpoint, second.Endpoint] });

        var read = await client.Kv.ReadAllAsync(KeyRange.All).ToListAsync();

        read.Select(static entry => entry.Key.ToString()).Should().Equal(_keys);
        _calls.Should().BeLessThan(_keys.Length / 4);
    }

    [Fact]
    public async Task Key_ThatNoMemberCanRead_EndsTheReadAfterTheKeysBeforeIt()
    {
        await using var member = await StartAsync(unreadable: "k110");
        using var client = new KvClient(
            new KvClientOptions
            {
                Endpoints = [member.Endpoint],
                Time = new SkippedPauses(),
                CallTimeout = null,
            }
        );
        var read = new List<string>();

        var reading = async () =>
        {
            await foreach (var entry in client.Kv.ReadAllAsync(KeyRange.All))
                read.Add(entry.Key.ToString());
        };

        await reading.Should().ThrowAsync<GrpcException>();
        read.Should().Equal(_keys[..10]);
    }

    private Task<ScriptedMember> StartAsync(string unreadable) =>
        ScriptedMember.StartAsync(service =>
            service.Unary(ScriptedMember.Range, (request, _) => Answer(request, unreadable))
        );

    private RangeResponse Answer(RangeRequest request, string unreadable)
    {
        Interlocked.Increment(ref _calls);
        var rest = Array.FindAll(_keys, key => string.CompareOrdinal(key, request.Key.ToStringUtf8()) >= 0);
        var page = rest.Take((int)request.Limit).ToList();
        if (page.Contains(unreadable))
            throw ScriptedMember.Refusal(new GrpcStatus(StatusCode.Unavailable, KvStoreErrors.StoreUnreadable.Text));
        return new RangeResponse
        {
            Header = new ResponseHeader { Revision = 7 },
            Kvs = { page.Select(static key => new KeyValue { Key = ByteString.CopyFromUtf8(key) }) },
            More = page.Count < rest.Length,
            Count = rest.Length,
        };
    }
}
