using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;

namespace KvStore.StateMachine.Tests;

public sealed class TxnClassificationTests
{
    [Fact]
    public void ReadOnly_MeansRangesOnBothBranchesAtTheTop()
    {
        Of(new TxnRequest()).Should().Be((true, true));
        Of(new TxnRequest { Success = { Get(false) }, Failure = { Get(true) } }).Should().Be((true, false));
        Of(new TxnRequest { Success = { Get(true) }, Failure = { Get(false) } }).Should().Be((true, false));
        Of(new TxnRequest { Success = { Get(true) }, Failure = { Get(true) } }).Should().Be((true, true));
        Of(new TxnRequest { Success = { Get(true) }, Failure = { Put() } }).Should().Be((false, false));
        var nested = new RequestOp { RequestTxn = new TxnRequest { Success = { Get(true) } } };
        Of(new TxnRequest { Success = { nested } }).Should().Be((false, false));
    }

    [Fact]
    public void ReadOnlyTxn_OnAView_AnswersAsTheStateMachineWould()
    {
        // Runs each read-only transaction both through the log and directly on a view.
        var prng = new Prng(11);
        var requests = new RequestGenerator(prng);
        using var machine = new Machine();
        for (var i = 0; i < 30; i++)
            machine.Apply(CommandKind.Put, requests.Put());
        for (var i = 0; i < 2000; i++)
        {
            var request = requests.Txn(machine.Keys.Writer.Current.Value);
            var encoded = request.ToByteArray();
            TxnFields.TryRead(encoded, out var txn).Should().BeTrue();
            if (!TxnClassification.IsReadOnly(txn))
                continue;
            using var view = machine.Keys.OpenView();
            var body = new ByteWriter();
            var error = ReadOnlyTxn.Evaluate(view, txn, body, int.MaxValue, out _);
            var reply = machine.Txn(request);
            error.Should().Be(reply.Error);
            if (error is null)
                body.ToArray().Should().Equal(reply.Body.ToArray());
        }
    }

    [Theory]
    [InlineData("1200" + "2A00")] // A put is followed by an unknown field.
    [InlineData("1200" + "0801")] // A put is followed by a varint in the field of a range.
    public void Operation_BesideAnotherField_KeepsItsKind(string hex) =>
        (OpFields.TryRead(Convert.FromHexString(hex), out var op), op.Kind).Should().Be((true, OpKind.Put));

    [Fact]
    public void Comparison_ThatIsCut_IsMalformed()
    {
        TxnFields.TryRead([0x0A, 1, 0x08], out var txn).Should().BeTrue();
        RequestValidator.Check(txn, opsMax: 128).Should().Be(Protocol.EtcdErrors.MalformedRequest);
    }

    [Fact]
    public void Quota_CountsTheDearerBranchWithNestedPuts()
    {
        // M16: the puts of nested transactions count towards the quota.
        var inner = new TxnRequest { Failure = { Put(), Put() } };
        var txn = new TxnRequest
        {
            Success =
            {
                Put(),
                Get(true),
                new RequestOp { RequestTxn = inner },
            },
            Failure = { Put() },
        };
        TxnFields.TryRead(txn.ToByteArray(), out var fields).Should().BeTrue();
        Quota.CostOf(fields).Should().Be(3 * (256 + 3 + 5));
        TxnFields.TryRead(new TxnRequest { Success = { Get(true) } }.ToByteArray(), out var reads).Should().BeTrue();
        Quota.CostOf(reads).Should().Be(0);
    }

    [Theory]
    [InlineData(1000, 500, 499, true)]
    [InlineData(1000, 500, 500, false)]
    [InlineData(1000, 5000, 0, true)]
    [InlineData(0, Quota.DefaultBytes - 65, 64, true)]
    [InlineData(0, Quota.DefaultBytes - 64, 64, false)]
    [InlineData(-1, long.MaxValue, 64, true)]
    public void Quota_Allows(long configured, long used, long cost, bool allowed) =>
        Quota.Of(configured).Allows(used, cost).Should().Be(allowed);

    private static (bool ReadOnly, bool Serializable) Of(TxnRequest request)
    {
        TxnFields.TryRead(request.ToByteArray(), out var txn).Should().BeTrue();
        return (TxnClassification.IsReadOnly(txn), TxnClassification.IsSerializable(txn));
    }

    private static RequestOp Get(bool serializable) =>
        new()
        {
            RequestRange = new RangeRequest { Key = Machine.Bytes("key"), Serializable = serializable },
        };

    private static RequestOp Put() =>
        new()
        {
            RequestPut = new PutRequest { Key = Machine.Bytes("key"), Value = Machine.Bytes("value") },
        };
}
