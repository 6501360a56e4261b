using KvStore.Primitives;
using KvStore.Simulation;
using KvStore.Testing;

namespace KvStore.Wal.Tests;

/// <summary>
/// Writes segments record by record, with valid checksums but any content, and damages them. It lays out the payloads
/// itself, so its scripts also fail if the log's reader and writer change the format together.
/// </summary>
internal sealed class SegmentForger(SimulatedDisk disk)
{
    private SegmentName _name;
    private long _end;
    private uint _lastChecksum;

    public void Run(ScriptCommand command)
    {
        var term = command.Number("term", 1);
        switch (command.Name)
        {
            case "put-segment":
                PutSegment(command);
                break;
            case "put-entry":
                for (var i = 0UL; i < command.Number("count", 1); i++)
                    Put(command, [3, 1, .. Numbers(term, command.Number(0) + i), .. Data(command, otherwise: 14)]);
                break;
            case "put-state":
                Put(command, [2, .. Numbers(term, command.Number("vote", 1), command.Number("commit", 0))]);
                break;
            case "put-mark":
                var empties = (byte)(command.Flag("empties", false) ? 1 : 0);
                Put(command, [4, empties, .. Numbers([command.Number(0), term, .. command.Numbers("kept")])]);
                break;
            case "put-seal":
                Put(command, [5]);
                break;
            case "put-record":
                Put(command, [(byte)command.Number("type", 0), .. Data(command, otherwise: 0)]);
                break;
            case "flip":
                disk.FlipBit(PathOf(command), (long)command.Number("at", 0), (int)command.Number("bit", 0));
                break;
            case "overwrite":
                using (var file = disk.Open(PathOf(command)))
                    file.WriteAt((long)command.Number("at", 0), Data(command, otherwise: 1));
                break;
            case "resize":
                using (var file = disk.Open(PathOf(command)))
                    file.Truncate((long)command.Number("to", 0));
                break;
            case "delete":
                disk.Delete(PathOf(command));
                break;
            default:
                throw new ScriptException("no such command: " + command.Name);
        }
    }

    /// <summary>
    /// Creates a segment file. The command's two arguments are its sequence number and first index, and the command's
    /// options override fields of its header.
    /// </summary>
    private void PutSegment(ScriptCommand command)
    {
        _name = new SegmentName(command.Number(0), new LogIndex(command.Number(1)));
        _end = 0;
        disk.CreateDirectory(LogFixture.Directory);
        disk.WriteAll($"{LogFixture.Directory}/{_name}", new byte[4096]);
        if (!command.Flag("head", true))
            return;
        var numbers = Numbers(
            command.Number("sequence", _name.Sequence),
            command.Number("first", _name.FirstIndex.Value),
            LogFixture.Identity.Cluster.Value,
            command.Number("member", LogFixture.Identity.Member.Value)
        );
        Put(command, [1, (byte)command.Number("version", 1), .. numbers, .. Data(command, otherwise: 0)]);
    }

    private void Put(ScriptCommand command, byte[] payload)
    {
        var frame = new byte[RecordFrame.SizeOf(payload.Length)];
        payload.CopyTo(frame, RecordFrame.HeaderBytes);
        var previous = (uint)command.Number("previous", _lastChecksum);
        var durable = (long)command.Number("durable", 0);
        _lastChecksum = RecordFrame.Finish(frame, payload.Length, _name.Sequence, _end, previous, durable);
        using var file = disk.Open($"{LogFixture.Directory}/{_name}");
        file.WriteAt(_end, frame);
        _end += frame.Length;
    }

    private string PathOf(ScriptCommand command)
    {
        var directory = new LogDirectory(disk, LogFixture.Directory);
        return directory.PathOf(directory.List().Single(name => name.Sequence == command.Number(0)));
    }

    private static byte[] Numbers(params ulong[] numbers) => [.. numbers.SelectMany(BitConverter.GetBytes)];

    private static byte[] Data(ScriptCommand command, ulong otherwise) =>
        [.. Enumerable.Repeat((byte)command.Number("value", 0xFF), (int)command.Number("bytes", otherwise))];
}
