using System.Diagnostics;

namespace KvStore.Load.Tests;

public sealed class KeyLedgerTests
{
    private const long Stamp = 77;

    private readonly KubernetesTally _tally = new();
    private readonly KeyLedger _ledger;

    public KeyLedgerTests() => _ledger = new KeyLedger(capacity: 1, static _ => "key", _tally);

    // A put at revision 5 is acknowledged. A row gives what happens to the key next, the revision and value stamp that
    // are then read back, and the expected counts of missing and wrong keys.
    [Theory]
    [InlineData("nothing", 5, Stamp, 0, 0)]
    [InlineData("nothing", 0, 0, 1, 0)]
    [InlineData("nothing", 4, Stamp - 1, 1, 0)]
    [InlineData("nothing", 5, Stamp - 1, 0, 1)]
    [InlineData("nothing", 6, Stamp + 1, 0, 1)]
    [InlineData("failed put", 5, Stamp, 0, 0)]
    [InlineData("failed put", 6, Stamp + 1, 0, 0)]
    [InlineData("failed put", 6, ObjectValues.Damaged, 0, 1)]
    [InlineData("failed put", 4, Stamp - 1, 1, 0)]
    [InlineData("failed put", 0, 0, 1, 0)]
    [InlineData("failed delete", 5, Stamp, 0, 0)]
    [InlineData("failed delete", 0, 0, 0, 0)]
    [InlineData("delete", 0, 0, 0, 0)]
    [InlineData("delete", 5, Stamp, 1, 0)]
    [InlineData("lease runs", 0, 0, 1, 0)]
    [InlineData("lease may have ended", 0, 0, 0, 0)]
    [InlineData("lease may have ended", 5, Stamp, 0, 0)]
    public void Key_IsComparedWithItsLastAcknowledgedWrite(
        string then,
        long revision,
        long stamp,
        long missing,
        long wrong
    )
    {
        _ledger.OnPut(
            0,
            new ObjectVersion(5, Stamp),
            then switch
            {
                "lease runs" => long.MaxValue,
                "lease may have ended" => Stopwatch.GetTimestamp(),
                _ => 0,
            }
        );
        if (then.EndsWith("delete", StringComparison.Ordinal))
            _ledger.OnDeleting(0);
        if (then.StartsWith("failed", StringComparison.Ordinal))
            _ledger.OnFailed(0);
        if (then == "delete")
            _ledger.OnDeleted(0);

        _ledger.CheckAndAdopt(0, new ObjectVersion(revision, stamp));

        (_tally.Faults.MissingWrites, _tally.Faults.WrongValues).Should().Be((missing, wrong));
    }

    [Theory]
    [InlineData(4, 1)]
    [InlineData(5, 0)]
    [InlineData(6, 0)]
    [InlineData(7, 0)]
    public void Read_BesideWrites_MustNotBeOlderThanTheWriteBeforeIt(long revision, long missing)
    {
        _ledger.OnPut(0, new ObjectVersion(5, Stamp), expires: 0);
        var before = _ledger[0];
        _ledger.OnPut(0, new ObjectVersion(6, Stamp + 1), expires: 0);

        _ledger.CheckRead(0, before, new ObjectVersion(revision, Stamp + revision - 5));

        (_tally.Faults.MissingWrites, _tally.Troubles).Should().Be((missing, missing));
    }

    [Fact]
    public void Read_BesideADelete_MayFindNothing()
    {
        _ledger.OnPut(0, new ObjectVersion(5, Stamp), expires: 0);
        var before = _ledger[0];
        _ledger.OnDeleting(0);

        _ledger.CheckRead(0, before, found: default);

        _tally.Troubles.Should().Be(0);
    }
}
