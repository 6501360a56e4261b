using System.Diagnostics;
using Google.Protobuf;
using KvStore.Grpc;

namespace KvStore.Faults;

/// <summary>
/// Records the entries of all clients in one order, on any thread. A call's two entries enclose the real call, so if
/// one call's answer precedes another call's request in the file, it did so in real time.
/// </summary>
internal sealed class HistoryFile(string path) : IDisposable
{
    private readonly StreamWriter _writer = new(path);
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly Lock _lock = new();
    private long _lastCall;
    private int _entries;

    public static IEnumerable<Entry> Read(string path) => File.ReadLines(path).Select(Entry.Parse);

    public long NextCall() => Interlocked.Increment(ref _lastCall);

    public void Add(long call, RealClient client, Step step, Method method, IMessage message) =>
        Write(new Entry(0, call, client.Name, step, method) { Message = message });

    public void AddFailure(long call, RealClient client, Method method, GrpcException failure) =>
        Write(new Entry(0, call, client.Name, Step.Failed, method) { Code = failure.Code, Text = failure.Message });

    /// <summary>Records a note in the history, and prints it.</summary>
    public void Note(string text) =>
        Console.WriteLine(EntryText.Of(Write(new Entry(0, 0, "run", Step.Note, Method.None) { Text = text })));

    /// <summary>The entries up to now. Each enumeration reads them from the file again.</summary>
    public IEnumerable<Entry> SoFar()
    {
        lock (_lock)
        {
            _writer.Flush();
            return Read(path).Take(_entries);
        }
    }

    public void Dispose()
    {
        lock (_lock)
            _writer.Dispose();
    }

    private Entry Write(Entry entry)
    {
        lock (_lock)
        {
            var timed = entry with { Micros = (long)_clock.Elapsed.TotalMicroseconds };
            _writer.WriteLine(timed.ToLine());
            _entries++;
            return timed;
        }
    }
}
