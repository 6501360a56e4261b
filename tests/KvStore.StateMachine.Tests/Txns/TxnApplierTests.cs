using KvStore.Protocol;
using KvStore.Protocol.Etcd;

namespace KvStore.StateMachine.Tests;

public sealed class TxnApplierTests : IDisposable
{
    private readonly Machine _machine = new();

    public void Dispose() => _machine.Dispose();

    [Fact]
    public void InnerHeaders_CarryTheRevisionAtTheirPlace()
    {
        _machine.Put("a", "1");
        var response = _machine.TxnDone(
            new TxnRequest
            {
                Success =
                {
                    Get("a"),
                    Delete("missing"),
                    Put("b", "1"),
                    Get("b"),
                    Delete("a"),
                    Delete("missing"),
                    Nested(new TxnRequest { Success = { Get("a") } }),
                },
            }
        );
        long[] revisions = [2, 2, 3, 3, 3, 3];
        response.Responses.Take(6).Select(RevisionOf).Should().Equal(revisions);
        response.Responses[6].ResponseTxn.Header.Should().Be(new ResponseHeader());
        response.Responses[6].ResponseTxn.Responses[0].ResponseRange.Header.Revision.Should().Be(3);
        response.Responses[3].ResponseRange.Count.Should().Be(1);
        response.Responses[6].ResponseTxn.Responses[0].ResponseRange.Count.Should().Be(0);
    }

    [Fact]
    public void NestedCompares_AreJudgedBeforeAnyOperation()
    {
        // The nested comparison would hold if it were evaluated after the preceding put.
        var response = _machine.TxnDone(
            new TxnRequest
            {
                Success =
                {
                    Put("a", "1"),
                    Nested(
                        new TxnRequest
                        {
                            Compare = { Exists("a") },
                            Success = { Put("b", "then") },
                            Failure = { Put("b", "else") },
                        }
                    ),
                },
            }
        );
        response.Responses[1].ResponseTxn.Succeeded.Should().BeFalse();
        _machine.RangeDone("b").Kvs[0].Value.ToStringUtf8().Should().Be("else");
    }

    [Fact]
    public void AllWrites_ShareOneRevision()
    {
        var reply = _machine.Txn(
            new TxnRequest { Success = { Put("a", "1"), Nested(new TxnRequest { Success = { Put("b", "1") } }) } }
        );
        reply.Revision.Value.Should().Be(2);
        Assert.All(_machine.RangeDone("a", "c").Kvs, pair => pair.ModRevision.Should().Be(2));
    }

    [Fact]
    public void NothingChanged_NoRevisionConsumed()
    {
        _machine
            .Txn(new TxnRequest { Success = { Delete("a"), Nested(new TxnRequest()) } })
            .Revision.Value.Should()
            .Be(1);
        (_machine.Put("a", "1") is null ? 0 : _machine.RangeDone("a").Kvs[0].ModRevision).Should().Be(2);
    }

    [Theory]
    [InlineData(3, "etcdserver: mvcc: required revision is a future revision")]
    [InlineData(2, null)]
    [InlineData(1, "etcdserver: mvcc: required revision has been compacted")]
    [InlineData(-1, "etcdserver: mvcc: required revision has been compacted")]
    [InlineData(0, null)]
    public void RangeWithin_ARevisionThatCannotBeRead_FailsTheWholeTxn(long revision, string? refusal)
    {
        // M4, M7: the range is refused before the preceding put is applied, also on members that send no reply.
        _machine.Put("a", "1");
        _machine.Compact(2);
        var range = new RequestOp
        {
            RequestRange = new RangeRequest { Key = Machine.Bytes("a"), Revision = revision },
        };
        var reply = _machine.Txn(new TxnRequest { Success = { Put("b", "1"), range } });
        (reply.Error?.Text).Should().Be(refusal);
        reply.Revision.Value.Should().Be(refusal is null ? 3 : 2);
        _machine.RangeDone("b").Count.Should().Be(refusal is null ? 1 : 0);
    }

    [Theory]
    [InlineData(-1, null)]
    [InlineData(-2, "etcdserver: mvcc: required revision has been compacted")]
    public void RangeWithin_NegativeRevisionBeforeAnyCompaction_AsEtcd(long revision, string? refusal)
    {
        // The expected results were observed on etcd 3.5.30.
        var range = new RequestOp
        {
            RequestRange = new RangeRequest { Key = Machine.Bytes("a"), Revision = revision },
        };
        (_machine.Txn(new TxnRequest { Success = { range, Put("a", "1") } }).Error?.Text).Should().Be(refusal);
    }

    [Fact]
    public void RefusedOnTheOtherBranch_IsNotChecked()
    {
        var bad = new RequestOp
        {
            RequestPut = new PutRequest { Key = Machine.Bytes("a"), Lease = 99 },
        };
        _machine
            .Txn(
                new TxnRequest
                {
                    Compare = { Exists("none") },
                    Success = { bad },
                    Failure = { Put("b", "1") },
                }
            )
            .Error.Should()
            .BeNull();
        _machine.Txn(new TxnRequest { Success = { Put("c", "1"), bad } }).Error.Should().Be(EtcdErrors.LeaseNotFound);
        _machine.RangeDone("c").Count.Should().Be(0);
    }

    [Fact]
    public void DeleteThenRecreate_InSiblingTxns_StartsANewLife()
    {
        // M13: the check for duplicate keys allows a put and then a delete of one key, if they are in sibling nested
        // transactions.
        _machine.Put("a", "1");
        _machine.TxnDone(
            new TxnRequest
            {
                Success =
                {
                    Nested(new TxnRequest { Success = { Put("a", "2") } }),
                    Nested(new TxnRequest { Success = { Delete("a") } }),
                },
            }
        );
        _machine.RangeDone("a").Count.Should().Be(0);
        _machine.Put("a", "3");
        var pair = _machine.RangeDone("a").Kvs[0];
        (pair.Version, pair.CreateRevision, pair.ModRevision).Should().Be((1, 4, 4));
    }

    [Fact]
    public void KeepingPut_AfterADeleteOfItsKey_IsRefusedBeforeAnyWrite()
    {
        // As in etcd, the overlap check takes the range end "\0" literally, and so misses this overlap. etcd then
        // panics when it applies the put.
        _machine.Put("b", "1");
        var delete = new RequestOp
        {
            RequestDeleteRange = new DeleteRangeRequest { Key = Machine.Bytes("a"), RangeEnd = Machine.Bytes("\0") },
        };
        var keep = new RequestOp
        {
            RequestPut = new PutRequest { Key = Machine.Bytes("b"), IgnoreValue = true },
        };
        var reply = _machine.Txn(new TxnRequest { Success = { delete, keep } });
        reply.Error.Should().Be(EtcdErrors.KeyNotFound);
        _machine.RangeDone("b").Count.Should().Be(1);
        _machine.Txn(new TxnRequest { Success = { keep, delete } }).Error.Should().BeNull();
    }

    [Fact]
    public void PutKeepingItsLease_StaysAttached()
    {
        _machine.Grant(1, 10);
        _machine.Put("a", "1", 1);
        var keep = new PutRequest
        {
            Key = Machine.Bytes("a"),
            Value = Machine.Bytes("2"),
            IgnoreLease = true,
            PrevKv = true,
        };
        var reply = _machine.Apply(CommandKind.Put, keep);
        PutResponse.Parser.ParseFrom(reply.Body.Span).PrevKv.Value.ToStringUtf8().Should().Be("1");
        _machine.KeysOf(1).Should().Equal("a");
    }

    [Fact]
    public void AnswerTooLarge_IsAnErrorWithTheWritesDone()
    {
        using var machine = new Machine(new ApplierOptions { ResponseBytesMax = 100 });
        machine.Put("a", new string('x', 90));
        var reply = machine.Txn(new TxnRequest { Success = { Get("a"), Put("b", "1"), Get("a"), Get("a") } });
        reply.Error.Should().Be(KvStoreErrors.AppliedWithoutResponse);
        reply.Body.IsEmpty.Should().BeTrue();
        machine.RangeDone("b").Count.Should().Be(1);
    }

    private static long RevisionOf(ResponseOp op) =>
        (op.ResponseRange?.Header ?? op.ResponsePut?.Header ?? op.ResponseDeleteRange.Header).Revision;

    private static RequestOp Get(string key) => new() { RequestRange = new RangeRequest { Key = Machine.Bytes(key) } };

    private static RequestOp Put(string key, string value) =>
        new()
        {
            RequestPut = new PutRequest { Key = Machine.Bytes(key), Value = Machine.Bytes(value) },
        };

    private static RequestOp Delete(string key) =>
        new() { RequestDeleteRange = new DeleteRangeRequest { Key = Machine.Bytes(key) } };

    private static RequestOp Nested(TxnRequest txn) => new() { RequestTxn = txn };

    private static Compare Exists(string key) =>
        new()
        {
            Key = Machine.Bytes(key),
            Target = Compare.Types.CompareTarget.Version,
            Result = Compare.Types.CompareResult.Greater,
        };
}
