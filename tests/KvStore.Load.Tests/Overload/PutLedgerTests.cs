using Google.Protobuf;
using KvStore.Benchmarks;
using KvStore.Protocol.Mvcc;

namespace KvStore.Load.Tests;

/// <summary>
/// Each test has four numbered puts of one key. Puts 0 and 1 succeed at revisions 2 and 3, put 2 is refused, and put 3
/// times out.
/// </summary>
public sealed class PutLedgerTests
{
    private readonly PutLedger _ledger = new(new KeySpace { Count = 1 });

    public PutLedgerTests()
    {
        _ledger.OnEnded(
            new SentPut
            {
                Number = 1,
                Outcome = PutOutcome.Done,
                Revision = 3,
            }
        );
        _ledger.OnEnded(
            new SentPut
            {
                Number = 0,
                Outcome = PutOutcome.Done,
                Revision = 2,
            }
        );
        _ledger.OnEnded(new SentPut { Number = 2, Outcome = PutOutcome.Refused });
        _ledger.OnEnded(new SentPut { Number = 3, Outcome = PutOutcome.Failed });
    }

    [Theory]
    [InlineData("", 0, 1)]
    [InlineData("", 0, 1, 3)]
    [InlineData("the acknowledged put 0 has no event", 1)]
    [InlineData("the refused put 2 has an event", 0, 1, 2)]
    [InlineData("put 1 has 2 events", 0, 1, 1)]
    public void Events_AreComparedWithTheAnswers(string fault, params int[] events)
    {
        foreach (var number in events)
            _ledger.OnEvent(number);

        string.Concat(_ledger.FaultsOfEvents(revision: 3)).Should().Be(fault);
    }

    [Theory]
    [InlineData(1, 3, "")]
    [InlineData(3, 4, "")]
    [InlineData(0, 2, "key 0 lacks the put of revision 3")]
    [InlineData(0, 3, "key 0 has put 0 (Done) at revision 3")]
    [InlineData(2, 4, "key 0 has put 2 (Refused) at revision 4")]
    public void Store_IsComparedWithTheAnswers(long number, long revision, string fault)
    {
        var pair = new KeyValue
        {
            Key = _ledger.Keys.Key(0),
            Value = ByteString.CopyFrom(BitConverter.GetBytes(number)),
            ModRevision = revision,
        };

        string.Concat(_ledger.FaultsOfStore([pair])).Should().Be(fault);
    }
}
