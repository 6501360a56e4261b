using System.Text.RegularExpressions;

namespace KvStore.Architecture.Tests;

/// <summary>
/// The alerts, messages and pages of releases link to parts of docs/troubleshoot/index.md. Those releases stay
/// installed, so never remove an anchor from these tests.
/// </summary>
public sealed partial class TroubleshootLinkTests
{
    private const string ReleasedSections = """
        alarmraised archivebehind archivehasgap audittrailbehind backupsstopped callswait certificateexpires
        clientmemorylow clustersplit diskbusy disklow evenvoters filedescriptorslow foreignmember foundingallowed
        keymemorylow leaderchangesoften logsyncslow memberbehind membercannotcatchup membercatchingup memberdown
        membermissing membernotstarted membersdiffer membersick memberstalled mixedreleases noauthentication
        nocompaction noleader notls peersdisconnected peersslow peerurlunreachable proposalsfail quorumatrisk
        requestsfail spacelow spacerunsout storewriteslow tokensrefused unreachable voterssharemachine watchersslow
        zonehasmajority
        """;

    private static readonly string _index = File.ReadAllText(Path.Combine(Checkout.Root, "docs/troubleshoot/index.md"));

    [Fact]
    public void ReleasedAlertsAndFindings_KeepTheirSections() =>
        DocumentTests.Headings(_index).Should().Contain(ReleasedSections.Split(' ', '\n'));

    /// <summary><see cref="DocumentTests"/> checks that the targets exist.</summary>
    [Theory]
    [InlineData("a-majority-is-lost", "majority.md")]
    [InlineData("continue-with-one-member", "majority.md#continue-with-one-member")]
    [InlineData("a-member-with-the-wrong-data", "wrong-data.md")]
    [InlineData("the-alarm-corrupt", "../reference/members-differ.md#the-alarm-corrupt")]
    [InlineData("the-quota-is-full", "space.md#the-quota-is-full")]
    [InlineData("the-keys-do-not-fit-into-memory", "space.md#the-keys-do-not-fit-into-memory")]
    [InlineData("a-full-disk", "space.md#a-full-disk")]
    [InlineData("too-many-requests", "overload.md#calls-are-refused")]
    [InlineData("a-slow-disk", "disks.md#a-slow-disk")]
    [InlineData("a-stalled-member", "disks.md#a-stalled-member")]
    [InlineData("a-damaged-disk", "disks.md#a-damaged-disk")]
    public void AnchorOfAMovedSection_StandsAtALinkToItsPage(string anchor, string target) =>
        AnchoredLink()
            .Matches(_index)
            .Where(link => link.Groups["anchor"].Value == anchor)
            .Select(static link => link.Groups["target"].Value)
            .Should()
            .Equal(target);

    [GeneratedRegex("""<a id="(?<anchor>[^"]+)"></a>\[[^\]]+\]\((?<target>[^)]+)\)""")]
    private static partial Regex AnchoredLink();
}
