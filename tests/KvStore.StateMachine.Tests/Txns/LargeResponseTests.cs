using Google.Protobuf;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;

namespace KvStore.StateMachine.Tests;

/// <summary>
/// A-6, R16, M5: tests commands with very large responses. A refused command must have written nothing, and what a
/// command writes must never depend on the member's available memory.
/// </summary>
public sealed class LargeResponseTests
{
    private const int ValueBytes = 40_000;

    private static readonly DeleteRangeRequest _deleteAll = new()
    {
        Key = Machine.Bytes("a"),
        RangeEnd = Machine.Bytes("d"),
        PrevKv = true,
    };
    private static readonly RequestOp _read = new()
    {
        RequestRange = new RangeRequest { Key = Machine.Bytes("a"), RangeEnd = Machine.Bytes("d") },
    };

    private static readonly Dictionary<string, (CommandKind Kind, IMessage Request)> _writes = new()
    {
        ["put"] = (CommandKind.Put, Put("a").RequestPut),
        ["delete"] = (CommandKind.DeleteRange, _deleteAll),
        ["write, then read"] = (CommandKind.Txn, Txn(Put("w"), _read)),
        ["read, then write"] = (CommandKind.Txn, Txn(_read, Put("w"))),
        ["delete in a transaction"] = (
            CommandKind.Txn,
            Txn(new RequestOp { RequestDeleteRange = _deleteAll }, Put("w"))
        ),
        ["nested"] = (CommandKind.Txn, Txn(Nested(Nested(_read), Put("w")), Nested(Put("a")))),
        ["sorted"] = (
            CommandKind.Txn,
            Txn(
                Put("w"),
                new RequestOp
                {
                    RequestRange = new(_read.RequestRange) { SortTarget = RangeRequest.Types.SortTarget.Value },
                }
            )
        ),
    };

    public static TheoryData<string> Writes => [.. _writes.Keys];

    [Theory]
    [MemberData(nameof(Writes))]
    public void Write_WithoutMemoryForItsResponse_ChangesTheSame_AndIsNoRefusal(string name)
    {
        var (kind, request) = _writes[name];
        using var large = Filled(new ApplierOptions());
        using var small = Filled(new ApplierOptions { ResponseBytesFree = static _ => 0 });

        large.Apply(kind, request).Body.Length.Should().BeGreaterThan(ValueBytes);
        var reply = small.Apply(kind, request);

        (reply.Error?.Code, reply.Body.Length, reply.Revision.Value).Should().Be((GrpcCode.Unavailable, 0, 5L));
        small.RangeDone("a", "z").Should().Be(large.RangeDone("a", "z"));
        small.TxnDone(Txn(Put("next"))).Responses.Should().ContainSingle();
    }

    [Fact]
    public void Range_ThatFindsTheHeapFull_DoesNotEndTheMember()
    {
#pragma warning disable CA2201 // The test throws OutOfMemoryException in place of the runtime.
        using var machine = Filled(
            new ApplierOptions { ResponseBytesFree = static _ => throw new OutOfMemoryException() }
        );
#pragma warning restore CA2201
        machine.Txn(Txn(_read, Put("w"))).Error.Should().Be(KvStoreErrors.AppliedWithoutResponse);
        machine.RangeDone("w").Count.Should().Be(1);
    }

    [Fact]
    public void Txn_WhoseBranchOnlyReads_IsRefused_AndLeavesNothing()
    {
        using var machine = Filled(new ApplierOptions { ResponseBytesMax = ValueBytes });
        var reply = machine.Txn(new TxnRequest { Success = { _read }, Failure = { Put("w") } });
        (reply.Error, reply.Revision.Value, machine.RangeDone("w").Count)
            .Should()
            .Be((EtcdErrors.ResponseTooLarge, 4L, 0L));
    }

    [Fact]
    public void Txn_RefusedAtItsLastOperation_LeavesNothing()
    {
        using var machine = Filled(new ApplierOptions());
        var before = machine.RangeDone("a", "z");
        (RequestOp Last, EtcdError Error)[] refusals =
        [
            (
                new()
                {
                    RequestPut = new PutRequest { Key = Machine.Bytes("x"), Lease = 9 },
                },
                EtcdErrors.LeaseNotFound
            ),
            (
                new()
                {
                    RequestPut = new PutRequest { Key = Machine.Bytes("x"), IgnoreValue = true },
                },
                EtcdErrors.KeyNotFound
            ),
            (
                new()
                {
                    RequestRange = new RangeRequest { Key = Machine.Bytes("x"), Revision = 9 },
                },
                EtcdErrors.FutureRevision
            ),
        ];
        foreach (var (last, error) in refusals)
        {
            var reply = machine.Txn(Txn(Put("w"), new RequestOp { RequestDeleteRange = _deleteAll }, Nested(last)));
            (reply.Error, reply.Revision.Value).Should().Be((error, 4L));
            machine.RangeDone("a", "z").Should().Be(before);
        }
    }

    [Fact]
    public void Responses_OfOneBatch_ShareTheFreeMemory()
    {
        using var machine = Filled(new ApplierOptions { ResponseBytesFree = static _ => 7 * ValueBytes });
        machine.CommitsEachEntry = false;
        var write = Txn(Put("w"), _read);
        Enumerable
            .Range(0, 3)
            .Select(_ => machine.Txn(write).Error)
            .ToList()
            .Should()
            .Equal(null, null, KvStoreErrors.AppliedWithoutResponse);
        machine.Applier.Commit();
        machine.Txn(write).Error.Should().BeNull();
    }

    [Fact]
    public void LargeResponse_StaysIntact_WhileLaterOnesAreWritten()
    {
        using var machine = Filled(new ApplierOptions());
        var first = machine.Txn(Txn([Put("w"), .. Enumerable.Repeat(_read, 20)]));
        var copy = first.Body.ToArray();
        machine.Txn(Txn([.. Enumerable.Repeat(_read, 20), Put("a")]));
        first.Body.Span.SequenceEqual(copy).Should().BeTrue();
        TxnResponse.Parser.ParseFrom(copy).Responses.Should().HaveCount(21);
    }

    private static Machine Filled(ApplierOptions options)
    {
        var machine = new Machine(options);
        foreach (var key in "abc")
            machine.Put(key.ToString(), new string(key, ValueBytes));
        return machine;
    }

    private static RequestOp Put(string key) =>
        new()
        {
            RequestPut = new PutRequest { Key = Machine.Bytes(key), PrevKv = true },
        };

    private static TxnRequest Txn(params RequestOp[] operations) => new() { Success = { operations } };

    private static RequestOp Nested(params RequestOp[] operations) => new() { RequestTxn = Txn(operations) };
}
