using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Commands;
using KvStore.Protocol.Snapshots;
using KvStore.StateMachine;

namespace KvStore.EtcdFormat;

/// <summary>
/// Finds the members that etcd's raft had at the last entry of its database. With a wrong set of voters, a converted
/// member would count a wrong majority.
/// </summary>
/// <remarks>
/// Since 3.6 the database is authoritative. In 3.5 it may still list removed members, and promoted ones as learners. So
/// for 3.5 the v2 store is used, rebuilt from its last snapshot and the later entries. The database's record
/// "confState" is never used: after a restore, it names the old cluster.
/// </remarks>
internal static class EtcdMembers
{
    public static MemberTable Find(IFileSystem files, NodeOptions etcd, EtcdDatabase database, EtcdLog log)
    {
        var listed = database.Members;
        if (database.Version >= new Version(3, 6))
        {
            var isUnchanged = log.Snapshot.Voters.Count > 0 && database.Index <= log.LastIndex;
            foreach (var entry in log.Entries)
                isUnchanged &= !entry.IsMembership || entry.Index > database.Index;
            if (isUnchanged && !Agree(listed, log.Snapshot.Voters, log.Snapshot.Learners))
                throw Disagreement();
            return Table(listed, database.Removed);
        }

        var members = OfSnapshot(files, etcd.StoreDirectory, log.Snapshot);
        foreach (var entry in log.Entries)
        {
            if (entry.Index <= database.Index)
                members = Apply(members, EtcdRequests.Translate(entry, etcd));
        }

        // etcd applies entries while it writes them, so the log may lack a change that the database has.
        var raft = MembershipCodec.MembershipOf(members);
        if (database.Index > log.LastIndex && !Agree(listed, raft.Voters, raft.Learners))
            throw EtcdRefusals.Unsettled("its database has a change of the members that its log lacks");
        return members;
    }

    private static MemberTable Apply(MemberTable table, in LogEntry entry)
    {
        if (entry.Kind == LogEntryKind.Membership)
            return table.TryChange(MembershipCommand.Parser.ParseFrom(entry.Data.Span), out var changed) is null
                ? changed
                : table;
        if (Command.Parser.ParseFrom(entry.Data.Span).MemberAttributes is not { } named)
            return table;
        var members = new List<Member>(table.Members);
        var at = members.FindIndex(member => member.Id.Value == named.MemberId);
        if (at >= 0)
            members[at] = members[at] with { Name = named.Name, ClientUrls = [.. named.ClientUrls] };
        return new MemberTable(members, table.Removed);
    }

    /// <summary>
    /// Reads the members from etcd's .snap file. That is protobuf: field 1 is the CRC-32C of field 2, whose own field 1
    /// has the v2 store as JSON.
    /// </summary>
    private static MemberTable OfSnapshot(IFileSystem files, string directory, EtcdSnapshot snapshot)
    {
        if (snapshot.Index == LogIndex.Zero)
            return MemberTable.Empty;
        var path = $"{directory}/{snapshot.Term.Value:x16}-{snapshot.Index.Value:x16}.snap";
        if (!files.Exists(path))
            throw EtcdRefusals.Damaged($"{path} is missing");
        using var file = files.OpenForReading(path);
        var bytes = new byte[Math.Min(file.Length, Array.MaxLength)];
        if (
            !WireMessage.TryRead(bytes.AsSpan(0, file.ReadAt(0, bytes)), out var outer)
            || Crc32C.Of(outer.Bytes(2)) != outer.Number(1)
            || !WireMessage.TryRead(outer.Bytes(2), out var inner)
        )
        {
            throw EtcdRefusals.Damaged($"{path} is damaged: its checksum does not match");
        }

        var (members, removed) = EtcdJson.ReadV2Store(inner.Bytes(1).ToArray());
        if (snapshot.Voters.Count == 0)
            return Table(members, removed);
        // Take the roles from raft: the v2 store lists a learner as a voter once its peer URLs were updated.
        var learners = new HashSet<MemberId>(snapshot.Learners);
        members = members.ConvertAll(member => member with { IsLearner = learners.Contains(member.Id) });
        return Agree(members, snapshot.Voters, snapshot.Learners) ? Table(members, removed) : throw Disagreement();
    }

    private static bool Agree(List<Member> members, IReadOnlyList<MemberId> voters, IReadOnlyList<MemberId> learners)
    {
        var voting = new HashSet<MemberId>();
        var learning = new HashSet<MemberId>();
        foreach (var member in members)
            (member.IsLearner ? learning : voting).Add(member.Id);
        return voting.SetEquals(voters) && learning.SetEquals(learners);
    }

    private static MemberTable Table(List<Member> members, List<MemberId> removed)
    {
        var ids = new HashSet<MemberId>(removed);
        return members.TrueForAll(member => ids.Add(member.Id))
            ? new MemberTable(members, removed)
            : throw Disagreement();
    }

    private static StorageException Disagreement() =>
        EtcdRefusals.Unsupported(
            "its list of members differs from the voters and learners of its raft; remove the members that etcd lists wrongly, "
                + "or move the data with a snapshot"
        );
}
