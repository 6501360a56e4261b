using KvStore.Primitives;
using KvStore.Raft;

namespace KvStore.Node.Tests;

public sealed class PeerCodecTests
{
    private static readonly ClusterId _cluster = new(7);
    private static readonly MemberId _one = new(1);
    private static readonly MemberId _two = new(2);
    private readonly PeerCodec _sender = new(_cluster, _one);
    private readonly PeerCodec _receiver = new(_cluster, _two);

    [Fact]
    public void Message_OfEveryKind_ComesOutAsItWentIn()
    {
        var prng = new Prng(1);
        for (var i = 0; i < 2000; i++)
        {
            var message = RandomMessage(prng);
            _receiver.TryDecode(_one, _sender.Encode(message), out var frame).Should().BeNull();
            frame.Kind.Should().Be(PeerFrameKind.Raft);
            AssertSame(message, frame.Message);
        }
    }

    [Fact]
    public void Proposal_ForOneTerm_HasItsFlagOnTheWire()
    {
        const int FlagsAt = 26;
        var proposal = new RaftMessage
        {
            Kind = RaftMessageKind.Propose,
            From = _one,
            To = _two,
        };
        _sender.Encode(proposal).Span[FlagsAt].Should().Be(0);
        _sender.Encode(proposal with { LogTerm = new Term(2) }).Span[FlagsAt].Should().Be(8);
    }

    [Fact]
    public void SnapshotParts_ComeOutAsTheyWentIn()
    {
        var snapshot = new SnapshotMetadata(
            new LogIndex(9),
            new Term(2),
            new Membership { Voters = [_one, _two], Learners = [new MemberId(3)] }
        );
        RoundTrip(new SnapshotPart.Manifest(5, snapshot, new Term(3)))
            .Should()
            .Be(new SnapshotPart.Manifest(5, snapshot, new Term(3)));
        var joint = snapshot with
        {
            Membership = new Membership
            {
                Voters = [_one],
                OutgoingVoters = [_two],
                Learners = [new MemberId(3)],
                AutoLeave = true,
            },
        };
        RoundTrip(new SnapshotPart.Manifest(5, joint, new Term(3)))
            .Should()
            .Be(new SnapshotPart.Manifest(5, joint, new Term(3)));
        var chunk = RoundTrip(new SnapshotPart.Chunk(5, 8, true, 0xFFFFFFFF, new byte[] { 1, 2, 3 }))
            .Should()
            .BeOfType<SnapshotPart.Chunk>()
            .Which;
        (chunk.Id, chunk.Sequence, chunk.IsLast, chunk.Sum).Should().Be((5UL, 8UL, true, 0xFFFFFFFFU));
        chunk.Records.ToArray().Should().Equal(1, 2, 3);
        RoundTrip(new SnapshotPart.Received(5, 4)).Should().Be(new SnapshotPart.Received(5, 4));
        RoundTrip(new SnapshotPart.Complete(5)).Should().Be(new SnapshotPart.Complete(5));
        RoundTrip(new SnapshotPart.Refused(5)).Should().Be(new SnapshotPart.Refused(5));
    }

    [Fact]
    public void PartsOfCompressedSnapshots_HaveTheseBytes_AndAreChecked()
    {
        var chunk = new SnapshotPart.Chunk(5, 8, true, 0xFF, new byte[] { 1, 2, 3 }) { PlainBytes = 300 };
        var refused = new SnapshotPart.Refused(5, CatchUpProblem.MemberDiskFull);
        new SnapshotPart[] { chunk, refused }
            .Select(part => Convert.ToHexStringLower(_sender.Encode(_two, part).Span[25..^4]))
            .Should()
            .Equal("06050801ff0103010203ac02", "070503");
        RoundTrip(chunk).Should().BeOfType<SnapshotPart.Chunk>().Which.PlainBytes.Should().Be(300);
        RoundTrip(refused).Should().Be(refused);
        foreach (
            var wrong in new SnapshotPart[]
            {
                chunk with
                {
                    PlainBytes = ChunkCompression.PlainBytesMax + 1,
                },
                refused with
                {
                    Why = CatchUpProblem.None,
                },
            }
        )
            _receiver.TryDecode(_one, _sender.Encode(_two, wrong), out _).Should().Be("the snapshot part is invalid");
    }

    [Fact]
    public void CatchUpReport_HasTheseBytes_AndIsChecked()
    {
        var report = new CatchUp(_two, CatchUpStage.Log)
        {
            Problem = CatchUpProblem.TooSlow,
            BytesDone = 1,
            BytesLeft = 300,
            EntriesLeft = 3,
            BytesPerSecond = 4,
            TimeLeft = TimeSpan.Zero,
            Elapsed = TimeSpan.FromSeconds(6),
        };
        Convert.ToHexStringLower(_sender.Encode(report).Span[25..^4]).Should().Be("030801ac0203040106");
        foreach (var sent in new[] { report, report with { TimeLeft = null } })
            (_receiver.TryDecode(_one, _sender.Encode(sent), out var frame), frame.Report).Should().Be((null, sent));
        foreach (var wrong in new[] { report with { Stage = 0 }, report with { Problem = (CatchUpProblem)99 } })
            _receiver.TryDecode(_one, _sender.Encode(wrong), out _).Should().Be("the report is invalid");
    }

    /// <summary>
    /// Members of two releases meet in a rolling upgrade. If you change a message's layout, raise the version of the
    /// peer protocol (<c>PeerHandshake.ProtocolVersion</c>). The members then refuse each other with a clear error
    /// instead of misreading messages.
    /// </summary>
    [Fact]
    public void Frames_OfVersionTwo_HaveTheseBytes()
    {
        var message = new RaftMessage
        {
            Kind = RaftMessageKind.Append,
            From = _one,
            To = _two,
            Reject = true,
            Force = true,
            Term = new Term(1),
            Index = new LogIndex(2),
            LogTerm = new Term(3),
            Commit = new LogIndex(4),
            CommitTerm = new Term(5),
            HintIndex = new LogIndex(6),
            Token = new ReadToken(7, 300),
            Target = new MemberId(9),
            Entries = new[]
            {
                new LogEntry(new Term(1), new LogIndex(3), LogEntryKind.Membership, new byte[] { 0xAA, 0xBB }),
            },
        };
        var membership = new Membership
        {
            Voters = [_one],
            OutgoingVoters = [_two],
            Learners = [new MemberId(3)],
            AutoLeave = true,
        };
        var snapshot = new SnapshotMetadata(new LogIndex(9), new Term(2), membership);
        byte[][] frames =
        [
            _sender.Encode(message).ToArray(),
            _sender.EncodeRemoved(_two).ToArray(),
            .. new SnapshotPart[]
            {
                new SnapshotPart.Manifest(5, snapshot, new Term(3)),
                new SnapshotPart.Chunk(5, 8, true, 0xFF, new byte[] { 1, 2, 3 }),
                new SnapshotPart.Received(5, 4),
                new SnapshotPart.Complete(5),
                new SnapshotPart.Refused(5),
            }.Select(part => _sender.Encode(_two, part).ToArray()),
        ];
        frames
            .Select(Convert.ToHexStringLower)
            .Should()
            .Equal(
                "01070000000000000001000000000000000200000000000000050301020304050607ac02090101030202aabbb3a65813",
                "030700000000000000010000000000000002000000000000002ec24326",
                "020700000000000000010000000000000002000000000000000105090203010101030102081ae35a",
                "0207000000000000000100000000000000020000000000000002050801ff01030102030c32fcd0",
                "020700000000000000010000000000000002000000000000000305043257f3cb",
                "0207000000000000000100000000000000020000000000000004054a91c27d",
                "0207000000000000000100000000000000020000000000000005053d09606e"
            );
    }

    /// <summary>
    /// R9: a frame is refused if its cluster or recipient is wrong, or its sender differs from the connection's.
    /// </summary>
    [Fact]
    public void Frame_ForSomebodyElse_IsRefused()
    {
        var frame = _sender.Encode(Heartbeat());
        new PeerCodec(new ClusterId(8), _two)
            .TryDecode(_one, frame, out _)
            .Should()
            .Be("the frame is from another cluster");
        new PeerCodec(_cluster, new MemberId(3))
            .TryDecode(_one, frame, out _)
            .Should()
            .Be("the frame is for another member");
        _receiver.TryDecode(new MemberId(3), frame, out _).Should().Be("the frame has the wrong sender");
        _sender
            .TryDecode(_one, _sender.Encode(Heartbeat() with { To = _one }), out _)
            .Should()
            .Be("the frame has the wrong sender");
    }

    /// <summary>
    /// Changes one random byte of a frame, or truncates the frame. The codec must refuse it without an exception.
    /// </summary>
    [Fact]
    public void DamagedFrames_NeverThrow_AndTheChecksumSeesThem()
    {
        var prng = new Prng(2);
        for (var i = 0; i < 20_000; i++)
        {
            var frame = _sender.Encode(RandomMessage(prng)).ToArray();
            var at = prng.Below(frame.Length);
            frame[at] ^= (byte)(1 + prng.Below(255));
            _receiver.TryDecode(_one, frame, out _).Should().NotBeNull();
            _receiver.TryDecode(_one, frame.AsMemory(0, at), out _).Should().NotBeNull();
        }
    }

    /// <summary>
    /// Damaged frames get a valid checksum, as from a buggy peer. The entries of an accepted append must be
    /// consecutive.
    /// </summary>
    [Fact]
    public void WrongFramesWithRightChecksum_NeverThrow()
    {
        var prng = new Prng(3);
        var accepted = 0;
        for (var i = 0; i < 50_000; i++)
        {
            var frame = prng.Chance(1, 2) ? _sender.Encode(RandomMessage(prng)).ToArray() : RandomPart(prng).ToArray();
            for (var n = prng.Below(4); n >= 0; n--)
                frame[25 + prng.Below(frame.Length - 29)] = (byte)prng.NextUInt64();
            System.Buffers.Binary.BinaryPrimitives.WriteUInt32LittleEndian(
                frame.AsSpan(^4),
                Crc32C.Of(frame.AsSpan(..^4))
            );
            if (_receiver.TryDecode(_one, frame, out var decoded) is null && decoded.Kind == PeerFrameKind.Raft)
            {
                accepted++;
                AssertFollows(decoded.Message);
            }
        }

        accepted.Should().BeGreaterThan(100);
    }

    private static void AssertFollows(in RaftMessage message)
    {
        if (message.Kind != RaftMessageKind.Append)
            return;
        var index = message.Index;
        foreach (var entry in message.Entries.Span)
        {
            entry.Index.Should().Be(index.Next);
            entry.Term.Should().BeLessThanOrEqualTo(message.Term);
            index = entry.Index;
        }
    }

    private SnapshotPart RoundTrip(SnapshotPart part)
    {
        _receiver.TryDecode(_one, _sender.Encode(_two, part), out var frame).Should().BeNull();
        return frame.Part!;
    }

    private static void AssertSame(in RaftMessage expected, in RaftMessage actual)
    {
        (actual with { Entries = default }).Should().Be(expected with { Entries = default });
        actual.Entries.Length.Should().Be(expected.Entries.Length);
        for (var i = 0; i < expected.Entries.Length; i++)
        {
            var left = expected.Entries.Span[i];
            var right = actual.Entries.Span[i];
            (right.Term, right.Index, right.Kind).Should().Be((left.Term, left.Index, left.Kind));
            left.Data.Span.SequenceEqual(right.Data.Span).Should().BeTrue();
        }
    }

    private static RaftMessage Heartbeat() =>
        new()
        {
            Kind = RaftMessageKind.Heartbeat,
            From = _one,
            To = _two,
            Term = new Term(1),
        };

    private ReadOnlyMemory<byte> RandomPart(Prng prng)
    {
        var snapshot = new SnapshotMetadata(
            new LogIndex(1 + prng.Below(99UL)),
            new Term(1),
            Membership.OfVoters(_one, _two)
        );
        return prng.Below(3) switch
        {
            0 => _sender.Encode(_two, new SnapshotPart.Manifest(prng.NextUInt64(), snapshot, new Term(5))),
            1 => _sender.Encode(_two, new SnapshotPart.Chunk(prng.NextUInt64(), 3, false, 1, new byte[prng.Below(50)])),
            _ => _sender.Encode(_two, new SnapshotPart.Received(prng.NextUInt64(), 4)),
        };
    }

    private static RaftMessage RandomMessage(Prng prng)
    {
        var kind = (RaftMessageKind)(1 + prng.Below((int)RaftMessageKind.Commit));
        var index = prng.Below(1000UL);
        var entries = new LogEntry[kind is RaftMessageKind.Append or RaftMessageKind.Propose ? prng.Below(5) : 0];
        for (var i = 0; i < entries.Length; i++)
        {
            var data = new byte[prng.Below(40)];
            prng.Fill(data);
            entries[i] = new LogEntry(
                new Term(3),
                new LogIndex(index + 1 + (ulong)i),
                (LogEntryKind)prng.Below(3),
                data
            );
        }

        return new RaftMessage
        {
            Kind = kind,
            From = _one,
            To = _two,
            Term = new Term(3 + prng.Below(1UL << 40)),
            Index = new LogIndex(index),
            LogTerm = new Term(prng.Below(4UL)),
            Commit = new LogIndex(prng.NextUInt64()),
            CommitTerm = new Term(prng.NextUInt64()),
            Entries = entries,
            Reject = prng.Chance(1, 2),
            HintIndex = new LogIndex(prng.NextUInt64()),
            Token = new ReadToken(prng.NextUInt64(), prng.NextUInt64()),
            Force = prng.Chance(1, 2),
            Health = (MemberHealth)prng.Below(3),
            IsFull = prng.Chance(1, 2),
            Target = new MemberId(prng.NextUInt64()),
        };
    }
}
