using Google.Protobuf;
using Grpc.Core;
using KvStore.Grpc.Testing;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;

namespace KvStore.Ctl.Tests;

/// <summary>Tests `kvctl del` against a fake member that has the memory to delete only 30 keys at once.</summary>
[Trait("Tier", "e2e")]
public sealed class BatchDeletionTests
{
    private const int DeletedKeysMax = 30;

    private readonly List<string> _keys = ["a", .. Enumerable.Range(0, 100).Select(static n => $"b/{n:d3}"), "c"];
    private readonly List<int> _batches = [];
    private readonly CtlRun _run = new();
    private int _batchesMax = int.MaxValue;

    [Fact]
    public async Task Range_ThatIsTooLarge_IsRefusedWithTheNameOfTheFlag()
    {
        await using var member = await StartAsync();

        (await _run.RunAtAsync(member.Endpoint, "del", "--prefix", "b/")).Should().Be(1);

        _run.Errors.Should().EndWith("delete smaller ranges, or add --batch-size 10000, which is not atomic\n");
        _batches.Should().BeEmpty();
    }

    [Theory]
    [InlineData("30", new[] { 30, 30, 30, 10 })]
    [InlineData("10000", new[] { 25, 25, 25, 25 })]
    public async Task Batches_DeleteOnlyTheRange_AndShrinkUntilTheyFit(string size, int[] batches)
    {
        await using var member = await StartAsync();

        (await _run.RunAtAsync(member.Endpoint, "del", "--prefix", "b/", "--batch-size", size)).Should().Be(0);

        (_run.Output, _run.Errors).Should().Be(("100\n", ""));
        _batches.Should().Equal(batches);
        _keys.Should().Equal("a", "c");
    }

    [Fact]
    public async Task Batch_ThatFails_SaysHowManyKeysAreGone()
    {
        _batchesMax = 2;
        await using var member = await StartAsync();

        (await _run.RunAtAsync(member.Endpoint, "del", "--prefix", "b/", "--batch-size=20")).Should().Be(1);

        _run.Output.Should().BeEmpty();
        _run.Errors.Should().StartWith("at least 40 keys were deleted; run the command again");
    }

    [Theory]
    [InlineData("del --prefix b/ --batch-size -1", "", 128)]
    [InlineData("del --prefix b/ --batch-size 5 --prev-kv", "", 128)]
    [InlineData("txn", "\ndel --prefix b/ --batch-size 5\n\n\n", 3)]
    public async Task Flag_WhereItCannotWork_IsRefused(string command, string input, int code)
    {
        await using var member = await StartAsync();
        var run = new CtlRun { Input = new StringReader(input) };

        (await run.RunAtAsync(member.Endpoint, command.Split(' '))).Should().Be(code);

        _batches.Should().BeEmpty();
    }

    private Task<GrpcHost> StartAsync() =>
        StubMember.StartAsync(
            (method, request, _) =>
                Task.FromResult<IMessage>(
                    method == "Range"
                        ? Range(RangeRequest.Parser.ParseFrom(request))
                        : Delete(DeleteRangeRequest.Parser.ParseFrom(request))
                )
        );

    private RangeResponse Range(RangeRequest request)
    {
        var found = KeysOf(request.Key, request.RangeEnd);
        var pairs = found
            .Take((int)request.Limit)
            .Select(static key => new KeyValue { Key = ByteString.CopyFromUtf8(key) });
        return new RangeResponse
        {
            Kvs = { pairs },
            Count = found.Count,
            More = found.Count > request.Limit,
        };
    }

    private DeleteRangeResponse Delete(DeleteRangeRequest request)
    {
        var found = KeysOf(request.Key, request.RangeEnd);
        if (found.Count > DeletedKeysMax)
            throw new RpcException(new Status(StatusCode.ResourceExhausted, KvStoreErrors.DeletionBeyondMemory.Text));
        if (_batches.Count == _batchesMax)
            throw new RpcException(new Status(StatusCode.PermissionDenied, "etcdserver: permission denied"));
        _batches.Add(_keys.RemoveAll(found.Contains));
        return new DeleteRangeResponse { Header = new ResponseHeader(), Deleted = found.Count };
    }

    private List<string> KeysOf(ByteString first, ByteString end) =>
        _keys.FindAll(key =>
            string.CompareOrdinal(key, first.ToStringUtf8()) >= 0 && string.CompareOrdinal(key, end.ToStringUtf8()) < 0
        );
}
