using KvStore.Platform;

namespace KvStore.StateMachine.Tests;

/// <summary>Tests the validation of state records, such as leases, that come from a snapshot.</summary>
public sealed class StateTablesTests
{
    [Theory]
    [InlineData("0807" + "1001", true)]
    [InlineData("0807" + "1000", false)] // The record has no TTL.
    [InlineData("0808" + "1001", false)] // The record's ID differs from its key.
    public void Lease_NeedsItsIdAndATtl(string record, bool isLease) =>
        StateTables.IsLease([0, 0, 0, 0, 0, 0, 0, 7], Convert.FromHexString(record)).Should().Be(isLease);

    [Theory]
    [InlineData("o12345678", true)]
    [InlineData("o1234567", false)]
    [InlineData("l12345678", false)]
    public void Store_IsReadable_UnlessALeaseIsMalformed(string key, bool isReadable)
    {
        using var machine = new Machine();
        machine.Grant(7, 60);
        var batch = new StoreBatch();
        batch.Put(Machine.Bytes(key).Span, []);
        machine.Store.Write(batch);
        StateTables.AreReadable(machine.Store).Should().Be(isReadable);
    }

    [Fact]
    public void Name_ThatIsNotUtf8_IsSpelledOut() => NameText.Of([.. "é"u8, 0xFC, (byte)'a']).Should().Be(@"é\xfca");
}
