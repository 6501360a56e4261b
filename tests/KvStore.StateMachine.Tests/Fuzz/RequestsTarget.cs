using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Simulation;
using KvStore.Testing;

namespace KvStore.StateMachine.Tests;

/// <summary>
/// Fuzzes the state machine with an input that is split into log entries. Our protobuf readers must agree with
/// Google.Protobuf. The entry must be applied or refused, and a restart must find the same state.
/// </summary>
public sealed class RequestsTarget : FuzzTarget
{
    private const byte MembershipMark = 0xFF;

    private delegate T? Reader<T>(ReadOnlySpan<byte> encoded);

    public override IEnumerable<byte[]> StartingInputs()
    {
        for (var seed = 1UL; seed <= 8; seed++)
        {
            var odd = new OddMessages(new Prng(seed));
            var users = new AuthEntries(new Prng(seed));
            var put = new PutRequest
            {
                Key = Machine.Bytes("a"),
                Value = Machine.Bytes("v"),
                Lease = 1,
            };
            yield return Parts.Join(
                Command(CommandKind.LeaseGrant, new LeaseGrantRequest { ID = 1, TTL = 60 }),
                Command(CommandKind.Put, put),
                Command(
                    CommandKind.Txn,
                    new TxnRequest
                    {
                        Compare = { odd.Make<Compare>() },
                        Success = { new RequestOp { RequestPut = put } },
                        Failure = { odd.Make<RequestOp>() },
                    }
                ),
                Command(
                    CommandKind.Txn,
                    new TxnRequest { Success = { new RequestOp { RequestRange = odd.Make<RangeRequest>() } } }
                ),
                Command(CommandKind.DeleteRange, odd.Make<DeleteRangeRequest>()),
                Command(CommandKind.Compaction, new CompactionRequest { Revision = 2 })
            );
            yield return Parts.Join(Enumerable.Range(1, 8).Select(index => users.Next((ulong)index).Data.ToArray()));
            yield return Parts.Join(
                [MembershipMark, .. odd.Make<Protocol.Snapshots.MembershipCommand>().ToByteArray()],
                odd.Make<Protocol.Commands.Command>().ToByteArray()
            );
        }
    }

    protected override bool Read(byte[] input)
    {
        using var machine = new Machine();
        foreach (var part in Parts.Split(input))
        {
            var (kind, data) = part is [MembershipMark, .. var change]
                ? (LogEntryKind.Membership, change)
                : (LogEntryKind.Command, part);
            if (kind == LogEntryKind.Command && CommandFields.TryRead(data, out var command))
            {
                // A command of a later release stops the member on purpose.
                if (command.Kind != CommandKind.None && !command.IsKnown)
                    return false;
                CompareRequest(command.Kind, command.Operation);
            }

            machine.Apply(new LogEntry(new Term(1), machine.Applier.State.Index.Next, kind, data));
        }

        var state = StateOf(machine);
        machine.Restart();
        Assert.Equal(state, StateOf(machine));
        return true;
    }

    private static byte[] Command(CommandKind kind, IMessage request) => Machine.Entry(1, kind, request).Data.ToArray();

    private static string StateOf(Machine machine)
    {
        using var view = machine.Keys.OpenView();
        var applier = machine.Applier;
        return $"{StateText.Of(view, machine.Store)} {applier.Leases.Count} {string.Join(',', applier.Auth.UserNames)} {applier.Cluster.Members.Members.Count}";
    }

    private static void CompareRequest(CommandKind kind, ReadOnlySpan<byte> encoded)
    {
        switch (kind)
        {
            case CommandKind.Put:
                CompareFlat(PutRequest.Parser, encoded, ReadPut);
                break;
            case CommandKind.DeleteRange:
                CompareFlat(DeleteRangeRequest.Parser, encoded, ReadDelete);
                break;
            case CommandKind.Compaction:
                CompareFlat(CompactionRequest.Parser, encoded, ReadCompaction);
                break;
            case CommandKind.LeaseGrant:
                CompareFlat(LeaseGrantRequest.Parser, encoded, ReadGrant);
                break;
            case CommandKind.Txn:
                CompareTxn(encoded, depth: 0);
                break;
        }
    }

    /// <summary>
    /// Compares each nesting level separately, because the parsers differ if a request occurs twice in one operation:
    /// ours takes the last, and Google.Protobuf merges both.
    /// </summary>
    private static void CompareTxn(ReadOnlySpan<byte> encoded, int depth)
    {
        if (depth > 3 || !TxnFields.TryRead(encoded, out var txn))
            return;
        RequestValidator.Check(txn, opsMax: 128);
        // Google.Protobuf accepts an inner message that extends beyond its parent, so the counts are compared on its
        // re-encoded output.
        if (Parse(TxnRequest.Parser, encoded) is { } theirs)
        {
            Assert.True(TxnFields.TryRead(theirs.ToByteArray(), out var ours));
            Assert.Equal(
                (theirs.Compare.Count, theirs.Success.Count, theirs.Failure.Count),
                (ours.CompareCount, ours.SuccessCount, ours.FailureCount)
            );
        }

        foreach (var compare in txn.Compares)
            CompareFlat(Compare.Parser, compare, ReadCompare, static read => CompareOf(
                    read,
                    read.Target switch
                    {
                        Compare.Types.CompareTarget.Version => read.Version,
                        Compare.Types.CompareTarget.Create => read.CreateRevision,
                        Compare.Types.CompareTarget.Mod => read.ModRevision,
                        Compare.Types.CompareTarget.Lease => read.Lease,
                        _ => 0,
                    },
                    read.Value
                ));
        foreach (var op in txn.Success)
            CompareOp(op, depth);
        foreach (var op in txn.Failure)
            CompareOp(op, depth);
    }

    private static void CompareOp(ReadOnlySpan<byte> encoded, int depth)
    {
        if (Parse(RequestOp.Parser, encoded) is { } theirs)
            Assert.Equal(
                (true, (int)theirs.RequestCase),
                (OpFields.TryRead(theirs.ToByteArray(), out var ours), (int)ours.Kind)
            );
        if (!OpFields.TryRead(encoded, out var op))
            return;
        switch (op.Kind)
        {
            case OpKind.Range:
                CompareFlat(RangeRequest.Parser, op.Request, ReadRange);
                break;
            case OpKind.Put:
                CompareFlat(PutRequest.Parser, op.Request, ReadPut);
                break;
            case OpKind.DeleteRange:
                CompareFlat(DeleteRangeRequest.Parser, op.Request, ReadDelete);
                break;
            case OpKind.Txn:
                CompareTxn(op.Request, depth + 1);
                break;
        }
    }

    /// <summary>
    /// Our reader may refuse more inputs than Google.Protobuf, such as groups and lengths over 32 bits. It must accept
    /// all that Google.Protobuf writes.
    /// </summary>
    private static void CompareFlat<T>(
        MessageParser<T> parser,
        ReadOnlySpan<byte> encoded,
        Reader<T> read,
        Func<T, T>? normal = null
    )
        where T : class, IMessage<T>
    {
        var theirs = Parse(parser, encoded);
        var expected = theirs is null || normal is null ? theirs : normal(theirs);
        if (read(encoded) is { } ours)
            Assert.Equal(expected, ours);
        if (theirs is not null)
            Assert.Equal(expected, read(theirs.ToByteArray()));
    }

    private static T? Parse<T>(MessageParser<T> parser, ReadOnlySpan<byte> encoded)
        where T : class, IMessage<T>
    {
        try
        {
            return parser.WithDiscardUnknownFields(true).ParseFrom(encoded);
        }
        catch (InvalidProtocolBufferException)
        {
            return null;
        }
    }

    private static PutRequest? ReadPut(ReadOnlySpan<byte> encoded) =>
        !PutFields.TryRead(encoded, out var put)
            ? null
            : new()
            {
                Key = ByteString.CopyFrom(put.Key),
                Value = ByteString.CopyFrom(put.Value),
                Lease = put.Lease.Value,
                PrevKv = put.PreviousWanted,
                IgnoreValue = put.IgnoreValue,
                IgnoreLease = put.IgnoreLease,
            };

    private static DeleteRangeRequest? ReadDelete(ReadOnlySpan<byte> encoded) =>
        !DeleteRangeFields.TryRead(encoded, out var delete)
            ? null
            : new()
            {
                Key = ByteString.CopyFrom(delete.Key),
                RangeEnd = ByteString.CopyFrom(delete.End),
                PrevKv = delete.PreviousWanted,
            };

    private static CompactionRequest? ReadCompaction(ReadOnlySpan<byte> encoded) =>
        !CompactionFields.TryRead(encoded, out var compaction)
            ? null
            : new() { Revision = compaction.Revision.Value, Physical = compaction.IsPhysical };

    private static LeaseGrantRequest? ReadGrant(ReadOnlySpan<byte> encoded) =>
        !LeaseGrantFields.TryRead(encoded, out var grant)
            ? null
            : new() { ID = grant.Lease.Value, TTL = grant.TtlSeconds };

    private static RangeRequest? ReadRange(ReadOnlySpan<byte> encoded) =>
        !RangeFields.TryRead(encoded, out var range)
            ? null
            : new()
            {
                Key = ByteString.CopyFrom(range.Key),
                RangeEnd = ByteString.CopyFrom(range.End),
                Limit = range.Limit,
                Revision = range.Revision.Value,
                SortOrder = (RangeRequest.Types.SortOrder)range.SortOrder,
                SortTarget = (RangeRequest.Types.SortTarget)range.SortTarget,
                Serializable = range.Serializable,
                KeysOnly = range.KeysOnly,
                CountOnly = range.CountOnly,
                MinModRevision = range.MinModRevision,
                MaxModRevision = range.MaxModRevision,
                MinCreateRevision = range.MinCreateRevision,
                MaxCreateRevision = range.MaxCreateRevision,
            };

    private static Compare? ReadCompare(ReadOnlySpan<byte> encoded) =>
        !CompareFields.TryRead(encoded, out var read)
            ? null
            : CompareOf(
                new()
                {
                    Result = (Compare.Types.CompareResult)read.Result,
                    Target = (Compare.Types.CompareTarget)read.Target,
                    Key = ByteString.CopyFrom(read.Key),
                    RangeEnd = ByteString.CopyFrom(read.End),
                },
                read.Number,
                ByteString.CopyFrom(read.Value)
            );

    /// <summary>
    /// Normalizes a comparison to the one operand that its target uses. Every numeric operand is stored in the Version
    /// field.
    /// </summary>
    private static Compare CompareOf(Compare read, long number, ByteString value) =>
        read.Target == Compare.Types.CompareTarget.Value ? new(read) { Value = value } : new(read) { Version = number };
}
