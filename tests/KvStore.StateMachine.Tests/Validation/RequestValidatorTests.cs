using Google.Protobuf;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;

namespace KvStore.StateMachine.Tests;

/// <summary>M16, M21: tests each refusal that happens before a request reaches the log, with its exact text.</summary>
public sealed class RequestValidatorTests
{
    private const int OpsMax = 8;

    [Theory]
    [InlineData("", 0, 0, "etcdserver: key is not provided")]
    [InlineData("", 9, 9, "etcdserver: key is not provided")]
    [InlineData("a", 3, 0, "etcdserver: invalid sort option")]
    [InlineData("a", -1, 0, "etcdserver: invalid sort option")]
    [InlineData("a", 0, 5, "etcdserver: invalid sort option")]
    [InlineData("a", 0, -1, "etcdserver: invalid sort option")]
    [InlineData("a", 2, 4, null)]
    public void Range_IsRefusedWith(string key, int order, int target, string? text) => (
            Range(
                new RangeRequest
                {
                    Key = Machine.Bytes(key),
                    SortOrder = (RangeRequest.Types.SortOrder)order,
                    SortTarget = (RangeRequest.Types.SortTarget)target,
                }
            )?.Text
        ).Should().Be(text);

    [Theory]
    [InlineData(0, 3, 0, null)]
    [InlineData(1, 0, 0, null)]
    [InlineData(1, 1, 0, "RangeStream does not support custom sort orders")]
    [InlineData(2, 0, 0, "RangeStream does not support custom sort orders")]
    [InlineData(0, 0, 5, "RangeStream does not support revision filters")]
    [InlineData(2, 0, 5, "RangeStream does not support custom sort orders")]
    public void RangeStream_IsRefusedWith(int order, int target, long minModRevision, string? text)
    {
        var request = new RangeRequest
        {
            Key = Machine.Bytes("a"),
            SortOrder = (RangeRequest.Types.SortOrder)order,
            SortTarget = (RangeRequest.Types.SortTarget)target,
            MinModRevision = minModRevision,
        };
        RangeFields.TryRead(request.ToByteArray(), out var range).Should().BeTrue();
        var error = RequestValidator.CheckStream(range);
        (error?.Text).Should().Be(text);
        (error is null || error.Code == GrpcCode.Unimplemented).Should().BeTrue();
    }

    [Theory]
    [InlineData("", "", 0, false, false, "etcdserver: key is not provided")]
    [InlineData("a", "v", 0, true, false, "etcdserver: value is provided")]
    [InlineData("a", "", 0, true, false, null)]
    [InlineData("a", "v", 5, false, true, "etcdserver: lease is provided")]
    [InlineData("a", "v", 5, true, true, "etcdserver: value is provided")]
    [InlineData("a", "v", 0, false, true, null)]
    public void Put_IsRefusedWith(
        string key,
        string value,
        long lease,
        bool ignoreValue,
        bool ignoreLease,
        string? text
    )
    {
        var put = new PutRequest
        {
            Key = Machine.Bytes(key),
            Value = Machine.Bytes(value),
            Lease = lease,
            IgnoreValue = ignoreValue,
            IgnoreLease = ignoreLease,
        };
        (Txn(new TxnRequest { Failure = { new RequestOp { RequestPut = put } } })?.Text).Should().Be(text);
        PutFields.TryRead(put.ToByteArray(), out var fields).Should().BeTrue();
        (RequestValidator.Check(fields)?.Text).Should().Be(text);
    }

    [Fact]
    public void TxnParts_AreRefusedWith()
    {
        Txn(new TxnRequest { Compare = { new Compare() } }).Should().Be(EtcdErrors.EmptyKey);
        Txn(new TxnRequest { Success = { Delete("") } }).Should().Be(EtcdErrors.EmptyKey);
        Txn(new TxnRequest { Success = { new RequestOp { RequestRange = new RangeRequest() } } })
            .Should()
            .Be(EtcdErrors.EmptyKey);
        Txn(new TxnRequest { Success = { new RequestOp() } }).Should().Be(EtcdErrors.KeyNotFound);
        Txn(new TxnRequest()).Should().BeNull();
    }

    [Fact]
    public void TooManyOps_CountsTheLongestListAlongThePath()
    {
        // M16: nested transactions count towards the limit on operations.
        Txn(Puts(OpsMax)).Should().BeNull();
        Txn(Puts(OpsMax + 1)).Should().Be(EtcdErrors.TooManyOps);
        var compares = new TxnRequest();
        for (var i = 0; i <= OpsMax; i++)
            compares.Compare.Add(new Compare { Key = Machine.Bytes("a") });
        Txn(compares).Should().Be(EtcdErrors.TooManyOps);
        Txn(Nest(Puts(OpsMax - 1))).Should().BeNull();
        Txn(Nest(Puts(OpsMax))).Should().Be(EtcdErrors.TooManyOps);
        Txn(Nest(Nest(Puts(OpsMax - 2)))).Should().BeNull();
        Txn(Nest(Nest(Puts(OpsMax - 1)))).Should().Be(EtcdErrors.TooManyOps);
    }

    [Fact]
    public void DeepNesting_IsBoundedWhateverTheBudget()
    {
        // Unlike etcd, KvStore has a fixed limit on nesting, because the Apply thread's stack does not grow with
        // --max-txn-ops.
        var txn = new TxnRequest();
        for (var i = 0; i < RequestValidator.NestedTxnsMax; i++)
            txn = Nest(txn);
        Txn(txn, int.MaxValue).Should().BeNull();
        Txn(Nest(txn), int.MaxValue).Should().Be(EtcdErrors.TooManyOps);
    }

    [Fact]
    public void DuplicateKeys_WithinOneBranch()
    {
        Txn(Success(Put("a"), Put("a"))).Should().Be(EtcdErrors.DuplicateKey);
        Txn(Success(Put("b"), Delete("a", "c"))).Should().Be(EtcdErrors.DuplicateKey);
        Txn(Success(Delete("a", "c"), Put("b"))).Should().Be(EtcdErrors.DuplicateKey);
        Txn(Success(Delete("b"), Put("b"))).Should().Be(EtcdErrors.DuplicateKey);
        Txn(new TxnRequest { Failure = { Put("a"), Put("a") } }).Should().Be(EtcdErrors.DuplicateKey);
        Txn(Success(Put("c"), Delete("a", "c"))).Should().BeNull();
        Txn(Success(Delete("a", "c"), Delete("b", "d"))).Should().BeNull();
        Txn(new TxnRequest { Success = { Put("a") }, Failure = { Put("a") } }).Should().BeNull();
        Txn(Success(Delete("a", "\0"), Put("b"))).Should().BeNull();
        Txn(Success(Delete("a", "c"), Delete("b", "f"), Delete("x"), Put("e"))).Should().Be(EtcdErrors.DuplicateKey);
    }

    [Fact]
    public void DuplicateKeys_AcrossNestedTxns()
    {
        Txn(Success(Put("a"), Op(Success(Put("a"))))).Should().Be(EtcdErrors.DuplicateKey);
        Txn(Success(Delete("a", "c"), Op(Success(Put("b"))))).Should().Be(EtcdErrors.DuplicateKey);
        Txn(Success(Put("b"), Op(Success(Delete("a", "c"))))).Should().Be(EtcdErrors.DuplicateKey);
        Txn(Success(Op(Success(Put("a"))), Op(Success(Put("a"))))).Should().Be(EtcdErrors.DuplicateKey);
        Txn(Success(Op(Success(Delete("a"))), Op(Success(Put("a"))))).Should().Be(EtcdErrors.DuplicateKey);
        Txn(Success(Op(Success(Put("a"))), Op(Success(Delete("a"))))).Should().BeNull();
        Txn(Success(Op(new TxnRequest { Success = { Put("a") }, Failure = { Put("a") } }))).Should().BeNull();
        Txn(Success(Op(Success(Put("b"))), Op(new TxnRequest { Failure = { Put("b") } })))
            .Should()
            .Be(EtcdErrors.DuplicateKey);
    }

    [Fact]
    public void ShapeIsJudgedBeforeOverlaps() =>
        Txn(Success(Put("a"), Put("a"), Put(""))).Should().Be(EtcdErrors.EmptyKey);

    [Theory]
    [InlineData(0, true)]
    [InlineData(2, true)]
    [InlineData(3, false)]
    [InlineData(-1, false)]
    public void AlarmAction_Unknown_IsAnUnknownMethod(int action, bool allowed) =>
        RequestValidator.CheckAlarmAction(action).Should().Be(allowed ? null : EtcdErrors.UnknownMethod);

    [Fact]
    public void RandomBytes_NeverThrow()
    {
        // Damages and truncates random requests. If the validator accepts a request, the state machine must not find it
        // malformed.
        var prng = new Primitives.Prng(3);
        var requests = new RequestGenerator(prng);
        using var machine = new Machine();
        for (var i = 0; i < 3000; i++)
        {
            var bytes = requests.Txn(5).ToByteArray();
            for (var flips = prng.Below(4); flips > 0 && bytes.Length > 0; flips--)
                bytes[prng.Below(bytes.Length)] = (byte)prng.NextUInt64();
            bytes = bytes[..(bytes.Length - (prng.Chance(1, 4) ? prng.Below(bytes.Length + 1) : 0))];
            var valid = TxnFields.TryRead(bytes, out var txn) && RequestValidator.Check(txn, 128) is null;
            var command = new Primitives.ByteWriter();
            CommandWriter.Write(command, new Primitives.RequestId(1), default, CommandKind.Txn, bytes);
            var reply = machine.Apply(
                new Primitives.LogEntry(
                    new Primitives.Term(1),
                    machine.Applier.State.Index.Next,
                    Primitives.LogEntryKind.Command,
                    command.ToArray()
                )
            );
            (valid && reply.Error == EtcdErrors.MalformedRequest).Should().BeFalse();
            if (reply.Error is null)
                TxnResponse.Parser.ParseFrom(reply.Body.Span).Should().NotBeNull();
        }
    }

    private static EtcdError? Range(RangeRequest request)
    {
        RangeFields.TryRead(request.ToByteArray(), out var range).Should().BeTrue();
        return RequestValidator.Check(range);
    }

    private static EtcdError? Txn(TxnRequest request, int opsMax = OpsMax)
    {
        TxnFields.TryRead(request.ToByteArray(), out var txn).Should().BeTrue();
        return RequestValidator.Check(txn, opsMax);
    }

    private static TxnRequest Puts(int count)
    {
        var txn = new TxnRequest();
        for (var i = 0; i < count; i++)
            txn.Success.Add(Put("k" + i));
        return txn;
    }

    private static TxnRequest Success(params RequestOp[] ops) => new() { Success = { ops } };

    private static TxnRequest Nest(TxnRequest txn) => new() { Success = { Op(txn) } };

    private static RequestOp Op(TxnRequest txn) => new() { RequestTxn = txn };

    private static RequestOp Put(string key) => new() { RequestPut = new PutRequest { Key = Machine.Bytes(key) } };

    private static RequestOp Delete(string key, string end = "") =>
        new()
        {
            RequestDeleteRange = new DeleteRangeRequest { Key = Machine.Bytes(key), RangeEnd = Machine.Bytes(end) },
        };
}
