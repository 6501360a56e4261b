using System.Diagnostics;
using System.Globalization;
using KvStore.Platform;
using KvStore.Platform.Linux;
using KvStore.Primitives;
using KvStore.Testing;

namespace KvStore.Wal.Tests;

/// <summary>
/// D1, D5 on a real disk: a child process appends entries, prints those that it has synced, and is killed at a random
/// moment. The printed entries must survive, over several rounds on the same log. SIGKILL keeps the page cache, so
/// power loss is tested on the simulated disk.
/// </summary>
public sealed class KilledWriterTests : IDisposable
{
    private readonly TestFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public void Writer_KilledAgainAndAgain_EverythingAcknowledgedIsThere()
    {
        var prng = new Prng(11);
        ulong acknowledged = 0;
        for (var round = 0; round < 4; round++)
        {
            acknowledged = Math.Max(acknowledged, RunAndKill(killAfterLines: 1 + prng.Below(400)));
            using var log = WriteAheadLog.Open(
                new OsFileSystem(),
                _folder.Combine("wal"),
                Program.WriterOptions,
                NoTrace.Instance,
                out var recovered
            );
            log.LastIndex.Value.Should()
                .BeGreaterThanOrEqualTo(acknowledged, $"acknowledged {acknowledged}, found {log.LastIndex}");
            for (var i = 0; i < recovered.Entries.Count; i++)
                recovered
                    .Entries[i]
                    .Data.ToArray()
                    .Should()
                    .Equal(Program.EntryOf(recovered.Entries[i].Index.Value).Data.ToArray());
        }

        acknowledged.Should().BeGreaterThan(6);
    }

    private ulong RunAndKill(int killAfterLines)
    {
        var start = new ProcessStartInfo(
            Environment.ProcessPath!.EndsWith("dotnet", StringComparison.Ordinal) ? Environment.ProcessPath : "dotnet"
        )
        {
            RedirectStandardOutput = true,
            ArgumentList = { "exec", typeof(Program).Assembly.Location, Program.WriterVerb, _folder.Combine("wal") },
        };
        using var child = Process.Start(start)!;
        ulong last = 0;
        for (var line = 0; line < killAfterLines; line++)
        {
            if (child.StandardOutput.ReadLine() is not { } text)
                break;
            last = ulong.Parse(text, CultureInfo.InvariantCulture);
        }

        child.Kill();
        // Lines that are still in the pipe count as acknowledgements too.
        foreach (var text in child.StandardOutput.ReadToEnd().Split('\n')[..^1])
            last = ulong.Parse(text, CultureInfo.InvariantCulture);
        child.WaitForExit();
        return last;
    }
}
