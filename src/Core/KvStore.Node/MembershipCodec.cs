using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol.Snapshots;
using KvStore.Raft;
using KvStore.StateMachine;
using MembershipStep = KvStore.Protocol.Snapshots.MembershipStep;
using StepKind = KvStore.Protocol.Snapshots.MembershipStep.Types.Kind;

namespace KvStore.Node;

/// <summary>
/// Encodes and decodes entries of kind Membership. A client requests a change with a <see cref="MembershipRequest"/>.
/// The log contains it as a <see cref="MembershipCommand"/>, which the state machine applies. Raft gets a
/// <see cref="MembershipChange"/>, which only changes the voters and learners.
/// </summary>
public static class MembershipCodec
{
    /// <summary>
    /// Builds the log command for a change. It carries the limit on learners, so that all members check the same limit.
    /// </summary>
    public static MembershipCommand Of(RequestId request, MembershipRequest change, int learnersMax)
    {
        // A replacement adds the new voter and removes the old one in one joint change, so the number of voters never
        // drops.
        var isReplacement = change.Kind == MembershipRequestKind.Promote && !change.Replaces.IsNone;
        var record = new MemberRecord
        {
            Id = change.Member.Value,
            IsLearner = change.Kind == MembershipRequestKind.AddLearner,
            AutoPromote = change.AutoPromote,
            IsReadReplica = change.IsReadReplica,
            Replaces = isReplacement ? 0 : change.Replaces.Value,
        };
        record.PeerUrls.Add(MemberIdentity.Ordered(change.PeerUrls));
        var command = new MembershipCommand
        {
            RequestId = request.Value,
            LearnersMax = (uint)learnersMax,
            Joint = isReplacement,
        };
        command.Steps.Add(new MembershipStep { Kind = (StepKind)change.Kind, Member = record });
        if (isReplacement)
            command.Steps.Add(
                new MembershipStep
                {
                    Kind = StepKind.Remove,
                    Member = new MemberRecord { Id = change.Replaces.Value },
                }
            );
        return command;
    }

    /// <summary>
    /// Decodes a peer's membership entry, with only the fields that the leader checks (no URLs). Null if
    /// <see cref="Of"/> cannot have created the entry.
    /// </summary>
    public static MembershipRequest? TryDecode(ReadOnlySpan<byte> entry)
    {
        MembershipCommand command;
        try
        {
            command = MembershipCommand.Parser.ParseFrom(entry);
        }
        catch (InvalidProtocolBufferException)
        {
            return null;
        }

        if (command.Forced || command.Steps.Count != (command.Joint ? 2 : 1))
            return null;
        foreach (var step in command.Steps)
        {
            if (step.Member is not { Id: > 0 } || !Enum.IsDefined(step.Kind))
                return null;
        }

        var member = command.Steps[0].Member;
        var last = command.Steps[^1].Member;
        // The only joint change is one that replaces a voter by a learner.
        var isReplacement =
            command.Steps[0].Kind == StepKind.Promote
            && command.Steps[^1].Kind == StepKind.Remove
            && member.Id != last.Id;
        if (command.Joint && !isReplacement)
            return null;
        return new MembershipRequest
        {
            Kind = (MembershipRequestKind)command.Steps[0].Kind,
            Member = new MemberId(member.Id),
            AutoPromote = member.AutoPromote,
            Replaces = new MemberId(command.Joint ? last.Id : member.Replaces),
        };
    }

    /// <summary>
    /// Returns the entry unchanged, or an empty entry if it is a membership change of an unknown kind, which the member
    /// table and raft could apply differently. So a new kind of membership step may be logged only when every member
    /// supports it; otherwise older members would skip it and keep a different set of voters.
    /// </summary>
    public static LogEntry OrNothing(in LogEntry entry) =>
        entry.Kind != LogEntryKind.Membership || entry.Data.IsEmpty || TryDecode(entry.Data.Span) is not null
            ? entry
            : new LogEntry(entry.Term, entry.Index, LogEntryKind.Empty, default);

    /// <summary>The entry that adds a founding member; it has the same bytes on every founding member.</summary>
    public static byte[] EncodeFounder(Member founder)
    {
        var record = new MemberRecord { Id = founder.Id.Value, Name = founder.Name };
        record.PeerUrls.Add(founder.PeerUrls);
        var command = new MembershipCommand();
        command.Steps.Add(new MembershipStep { Kind = StepKind.AddVoter, Member = record });
        return command.ToByteArray();
    }

    /// <summary>
    /// Converts an applied entry for raft. The bytes come from the member's own log, so they are a command that
    /// <see cref="Of"/> created.
    /// </summary>
    public static MembershipChange ToRaft(ReadOnlySpan<byte> entry) =>
        entry.IsEmpty ? MembershipChange.LeaveJoint : ToRaft(MembershipCommand.Parser.ParseFrom(entry));

    public static MembershipChange ToRaft(MembershipCommand command)
    {
        var steps = new List<Raft.SingleChange>(command.Steps.Count);
        foreach (var step in command.Steps)
            steps.Add(new Raft.SingleChange(VotesAfter(step.Kind), new MemberId(step.Member.Id)));
        return new MembershipChange
        {
            Steps = steps,
            Transition = command.Joint ? MembershipTransition.JointAutoLeave : MembershipTransition.Auto,
        };
    }

    /// <summary>
    /// Computes raft's membership from the member table. That is its only source, because the table is stored together
    /// with the entry that changed it (C3).
    /// </summary>
    public static Membership MembershipOf(MemberTable table)
    {
        var voters = new List<MemberId>();
        var outgoing = new List<MemberId>();
        var learners = new List<MemberId>();
        foreach (var member in table.Members)
        {
            if (member.IsLearner)
                learners.Add(member.Id);
            if (!member.IsLearner && member.Stage != MemberStage.Leaving)
                voters.Add(member.Id);
            if (!member.IsLearner && member.Stage != MemberStage.Joining)
                outgoing.Add(member.Id);
        }

        if (!table.IsJoint)
            return new Membership { Voters = voters, Learners = learners };

        return new Membership
        {
            Voters = voters,
            OutgoingVoters = outgoing,
            Learners = learners,
            AutoLeave = true,
        };
    }

    /// <summary>
    /// Maps a step to raft's change. Raft only counts votes, so a promotion adds a voter, and new addresses or settings
    /// have no effect.
    /// </summary>
    private static SingleChangeKind VotesAfter(StepKind kind) =>
        kind switch
        {
            StepKind.AddVoter or StepKind.Promote => SingleChangeKind.AddVoter,
            StepKind.AddLearner => SingleChangeKind.AddLearner,
            StepKind.Remove => SingleChangeKind.Remove,
            _ => SingleChangeKind.Update,
        };
}
