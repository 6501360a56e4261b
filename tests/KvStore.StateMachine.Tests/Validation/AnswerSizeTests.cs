using Google.Protobuf;
using KvStore.Protocol.Etcd;

namespace KvStore.StateMachine.Tests;

/// <summary>
/// Tests which commands may return key-value pairs. These commands wait while there is no memory for large responses.
/// </summary>
public sealed class AnswerSizeTests
{
    private static readonly RequestOp _put = new() { RequestPut = new PutRequest { Key = Machine.Bytes("a") } };
    private static readonly RequestOp _putWithPrevious = new()
    {
        RequestPut = new PutRequest { Key = Machine.Bytes("a"), PrevKv = true },
    };
    private static readonly RequestOp _delete = new()
    {
        RequestDeleteRange = new DeleteRangeRequest { Key = Machine.Bytes("a") },
    };
    private static readonly RequestOp _range = new() { RequestRange = new RangeRequest { Key = Machine.Bytes("a") } };

    [Fact]
    public void Txn_ThatOnlyWrites_HasNoPairs()
    {
        HasPairs(new TxnRequest()).Should().BeFalse();
        HasPairs(new TxnRequest { Success = { _put, _delete }, Failure = { Nested(_put) } }).Should().BeFalse();
    }

    [Fact]
    public void Txn_ThatReadsInAnyBranch_HasPairs()
    {
        HasPairs(new TxnRequest { Success = { _put }, Failure = { _range } }).Should().BeTrue();
        HasPairs(new TxnRequest { Success = { _delete, _putWithPrevious } }).Should().BeTrue();
        HasPairs(new TxnRequest { Success = { Nested(_put, _range) } }).Should().BeTrue();
    }

    private static RequestOp Nested(params RequestOp[] ops) =>
        new() { RequestTxn = new TxnRequest { Success = { ops } } };

    private static bool HasPairs(TxnRequest request)
    {
        TxnFields.TryRead(request.ToByteArray(), out var txn).Should().BeTrue();
        return AnswerSize.HasPairs(txn);
    }
}
