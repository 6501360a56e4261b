namespace KvStore.Ctl;

/// <summary>A kind of finding. Scripts rely on the names, which are those of deploy/monitoring/alerts.yml where it has one.</summary>
/// <param name="Name">For the output and `--ignore`.</param>
/// <param name="Page">Where the manual says more, relative to docs/.</param>
internal sealed record Ailment(string Name, string Page)
{
    private const string Alerts = "OPERATIONS.md#";
    private const string Own = "operations/DOCTOR.md#";

    public static readonly Ailment NoLeader = new(nameof(NoLeader), Alerts + "noleader");
    public static readonly Ailment QuorumAtRisk = new(nameof(QuorumAtRisk), Alerts + "quorumatrisk");
    public static readonly Ailment AlarmRaised = new(nameof(AlarmRaised), Alerts + "alarmraised");
    public static readonly Ailment MemberStalled = new(nameof(MemberStalled), "operations/SICK-MEMBERS.md#what-to-do");
    public static readonly Ailment Unreachable = new(nameof(Unreachable), Own + "what-it-needs");
    public static readonly Ailment ForeignMember = new(nameof(ForeignMember), "operations/DISASTER.md#a-member-with-the-wrong-data");
    public static readonly Ailment MemberSick = new(nameof(MemberSick), "operations/HEALTH.md#logs");
    public static readonly Ailment MemberDown = new(nameof(MemberDown), Alerts + "memberdown");
    public static readonly Ailment MemberNotStarted = new(nameof(MemberNotStarted), "operations/MEMBERS.md#add-a-member");
    public static readonly Ailment MemberBehind = new(nameof(MemberBehind), "operations/SPACE.md#a-slow-disk");
    public static readonly Ailment SpaceLow = new(nameof(SpaceLow), Alerts + "spacelow");
    public static readonly Ailment KeyMemoryLow = new(nameof(KeyMemoryLow), "operations/MEMORY.md#the-alarm");
    public static readonly Ailment SpaceRunsOut = new(nameof(SpaceRunsOut), Alerts + "spacerunsout");
    public static readonly Ailment CertificateExpires = new(nameof(CertificateExpires), "operations/CERTIFICATES.md#renew-certificates");
    public static readonly Ailment ArchiveBehind = new(nameof(ArchiveBehind), Alerts + "archivebehind");
    public static readonly Ailment ArchiveHasGap = new(nameof(ArchiveHasGap), Alerts + "archivehasgap");
    public static readonly Ailment AuditTrailBehind = new(nameof(AuditTrailBehind), Alerts + "audittrailbehind");
    public static readonly Ailment ClientMemoryLow = new(nameof(ClientMemoryLow), "operations/MEMORY.md#at-the-limit");
    public static readonly Ailment FileDescriptorsLow = new(nameof(FileDescriptorsLow), Alerts + "filedescriptorslow");
    public static readonly Ailment LogSyncSlow = new(nameof(LogSyncSlow), "operations/SPACE.md#a-slow-disk");
    public static readonly Ailment StoreWriteSlow = new(nameof(StoreWriteSlow), "operations/SPACE.md#a-slow-disk");
    public static readonly Ailment PeersSlow = new(nameof(PeersSlow), Alerts + "peersslow");
    public static readonly Ailment NoCompaction = new(nameof(NoCompaction), "operations/SPACE.md#compaction");
    public static readonly Ailment EvenVoters = new(nameof(EvenVoters), "operations/MEMBERS.md#add-a-member");
    public static readonly Ailment MixedReleases = new(nameof(MixedReleases), "operations/UPGRADE.md#upgrade");
    public static readonly Ailment NoTls = new(nameof(NoTls), "operations/FIRST-START.md#start-a-secure-cluster");
    public static readonly Ailment NoAuthentication = new(nameof(NoAuthentication), "operations/USERS.md#switch-authentication-on");

    /// <summary>The order of findings with the same severity.</summary>
    public static readonly Ailment[] All =
    [
        NoLeader, QuorumAtRisk, AlarmRaised, MemberStalled, Unreachable, ForeignMember, MemberSick, MemberDown, MemberNotStarted, MemberBehind,
        SpaceLow, KeyMemoryLow, SpaceRunsOut, CertificateExpires, ArchiveBehind, ArchiveHasGap, AuditTrailBehind, ClientMemoryLow,
        FileDescriptorsLow, LogSyncSlow, StoreWriteSlow, PeersSlow, NoCompaction, EvenVoters, MixedReleases, NoTls, NoAuthentication,
    ];
}
