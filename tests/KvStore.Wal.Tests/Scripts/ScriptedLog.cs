using System.Text;
using System.Text.RegularExpressions;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Simulation;
using KvStore.Testing;

namespace KvStore.Wal.Tests;

/// <summary>
/// The write-ahead log that the scripts in testdata drive. Between the commands "watch" and "quiet", a script's output
/// includes the log's trace events and disk calls. <see cref="SegmentForger"/> has the commands that change the files
/// directly.
/// </summary>
/// <remarks>
/// Sizes on disk: a head has 56 bytes, a hard state 48, a mark 40 and a seal 24. An entry has 48, unless bytes= gives
/// it other than 14 bytes of data. The log begins each segment with a head, a hard state and a mark: 144 bytes.
/// </remarks>
internal sealed partial class ScriptedLog : ITraceSink
{
    private LogFixture _fixture = new();
    private SegmentForger _forger;
    private RecordingDisk _disk;
    private WriteAheadLog? _log;
    private StringBuilder _output = new();
    private bool _isWatched;

    public ScriptedLog() => (_forger, _disk) = (new(_fixture.Disk), new(_fixture.Disk, Report));

    private WriteAheadLog Log => _log ?? throw new ScriptException("the log is not open");

    public void Run(ScriptCommand command, StringBuilder output)
    {
        _output = output;
        try
        {
            Dispatch(command);
        }
        catch (StorageException failure)
        {
            Say($"{failure.Failure}: {failure.Message}");
        }
        catch (InvariantBrokenException broken)
        {
            Say(broken.Message);
        }
    }

    public void Emit(in TraceEvent traceEvent) => Report($"event {traceEvent.Kind} {traceEvent.A} {traceEvent.B}");

    private void Dispatch(ScriptCommand command)
    {
        var term = command.Number("term", 1);
        LogIndex Index(int position) => new(command.Number(position));
        switch (command.Name)
        {
            case "new-disk":
                _fixture = new LogFixture();
                _forger = new SegmentForger(_fixture.Disk);
                break;
            case "open":
                Open(command);
                break;
            case "append":
                var count = (int)command.Number("count", 1);
                Log.Append(null, LogFixture.Entries(command.Number(0), count, term, (int)command.Number("bytes", 14)));
                break;
            case "state":
                Log.Append(LogFixture.State(term, commit: command.Number("commit", 0)), []);
                break;
            case "sync":
                Log.Sync();
                break;
            case "mark-snapshot":
                Log.MarkSnapshot(Index(0), new Term(term));
                break;
            case "mark-flushed":
                Log.MarkFlushed(Index(0), new LogIndex(command.Number("start", 0)));
                break;
            case "remove":
                Say($"removed {Log.RemovePrefix(Index(0), (int)command.Number("segments", int.MaxValue))}");
                break;
            case "read":
                var entries = new List<LogEntry>();
                Log.ReadSome(Index(0), Index(1), (long)command.Number("bytes", long.MaxValue), entries);
                Say("entries " + Show(entries));
                break;
            case "close":
                Log.Dispose();
                break;
            case "status":
                Say(
                    $"first={Log.FirstIndex} mark={Log.Mark} last={Log.TermAt(Log.LastIndex)}/{Log.LastIndex} bytes={Log.BytesOnDisk}"
                );
                break;
            case "cuts":
                foreach (var cut in Log.Cuts())
                    Say($"after {cut.Index}: {cut.BytesBefore} -> {cut.BytesAfter}");
                break;
            case "files":
                var sizes = _fixture.Segments().Select(path => $"{path}={_fixture.Disk.ReadAll(path).Length}");
                Say($"{string.Join(' ', sizes)}; {_disk.OpenFiles} open");
                break;
            case "fail":
                var call = Enum.Parse<Simulation.DiskCall>(command.Text(0));
                _fixture.Disk.FaultOnce(call, (int)command.Number("nth", 1), DiskFault.FailIo);
                break;
            case "fill-disk":
                _fixture.Disk.CapacityBytes = _fixture.Disk.UsedBytes;
                break;
            case "watch" or "quiet":
                _isWatched = command.Name == "watch";
                break;
            default:
                _forger.Run(command);
                break;
        }
    }

    /// <summary>Opens the log in a new process, unless kill=false keeps the present process and its lock.</summary>
    private void Open(ScriptCommand command)
    {
        if (command.Flag("kill", true))
            _fixture.Disk.Kill();
        _disk = new RecordingDisk(_fixture.Disk, Report);
        var options = _fixture.Options with
        {
            SegmentBytes = (long)command.Number("segment-bytes", 4096),
            BufferBytesMax = (int)command.Number("buffer-bytes", 1 << 20),
            LoadedBytesMax = (long)command.Number("loaded-bytes", long.MaxValue),
        };
        _log = WriteAheadLog.Open(_disk, LogFixture.Directory, options, this, out var found);
        if (found.WasEmpty)
            return;
        var state = found.HardState;
        var earlier = string.Join(' ', found.EarlierTerms.Select(run => $"{run.Term}/{run.First}"));
        Say(
            $"term={state.Term} vote={state.Vote} commit={state.Commit} mark={found.Mark} earlier=({earlier})"
                + $" start={found.Start.Term}/{found.Start.Index} entries={Show(found.Entries)} repaired={found.RepairedBytes}"
        );
    }

    private static string Show(IReadOnlyList<LogEntry> entries) =>
        $"({string.Join(' ', entries.Select(entry => $"{entry.Term}/{entry.Index}"))})";

    private void Report(string call)
    {
        if (_isWatched)
            Say("  " + call);
    }

    private void Say(string line) => _output.Append(DirectoryOrLeadingZeros().Replace(line, "")).Append('\n');

    [GeneratedRegex(LogFixture.Directory + @"/|\b0+(?=[0-9a-f])")]
    private static partial Regex DirectoryOrLeadingZeros();
}
