using System.Globalization;
using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>
/// The events of a run, as a running hash and optionally as lines. Two runs of one seed must have the same hash, so
/// that the seed reproduces the run.
/// </summary>
public sealed class Transcript
{
    private readonly TextWriter? _lines;

    public Transcript(TextWriter? lines = null) => _lines = lines;

    public uint Hash { get; private set; }

    public long Events { get; private set; }

    public void Note(Instant now, string what)
    {
        Events++;
        var line = string.Create(CultureInfo.InvariantCulture, $"{now.Ticks / 10, 12} {what}");
        Hash = Crc32C.Append(Hash, System.Text.Encoding.UTF8.GetBytes(line));
        _lines?.WriteLine(line);
    }
}
