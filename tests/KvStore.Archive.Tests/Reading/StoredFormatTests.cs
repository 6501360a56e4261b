using KvStore.Archive.Stores;
using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Simulation;
using KvStore.StateMachine;
using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>
/// The folder version-1 holds an archive written by the first release that could archive. Every later release must be
/// able to read it, so never regenerate it.
/// </summary>
public sealed class StoredFormatTests
{
    private const ulong History = 0x384286d64d1956ef;

    /// <summary>
    /// The final revisions and hash of the member that wrote the archive, as `endpoint hashkv` reported them.
    /// </summary>
    private const string LastState = "revision 9 compacted 7 hash 1054779201 ";

    [Fact]
    public void ArchiveOfVersion1_IsRestored()
    {
        var files = ArchiveUrl.Parse($"file://{Checkout.Root}/tests/KvStore.Archive.Tests/Reading/version-1").Open();
        using var reader = new ArchiveReader(files, History, ArchiveKeys.Parse("1".PadLeft(64, '0')));

        ArchiveVerification.Of(reader).Faults.Should().BeEmpty();
        StateText.Of(ArchiveReplay.To(reader, ArchiveMoment.Latest)).Should().StartWith(LastState);
        Describe(reader, new ArchiveMoment.AtIndex(new LogIndex(14)))
            .Should()
            .Be("revision 6, leases 1, alice has [], roles [], keys of a: 5");
        Describe(reader, ArchiveMoment.Latest)
            .Should()
            .Be("revision 9, leases 0, alice has [reader], roles [reader], keys of a: 5");
    }

    private static string Describe(ArchiveReader reader, ArchiveMoment moment)
    {
        using var store = StateText.Restore(ArchiveReplay.To(reader, moment));
        var keys = MvccStore.Open(store, new MvccOptions(), NoTrace.Instance);
        var state = new Applier(keys, store, new ApplierOptions(), NoTrace.Instance);
        return $"revision {keys.Writer.Current}, leases {state.Leases.Count}, alice has [{string.Join(',', state.Auth.FindUser("alice")!.Roles)}], "
            + $"roles [{string.Join(',', state.Auth.RoleNames)}], keys of a: {state.Limits.Find("a"u8)!.UseIn(keys.Writer).Limit.Keys}";
    }
}
