using KvStore.Node;
using KvStore.Primitives;
using Serilog;
using Serilog.Core;
using Serilog.Events;

namespace KvStore.Server.Tests;

public sealed class CatchUpLogTests : ILogEventSink
{
    private readonly List<string> _lines = [];

    void ILogEventSink.Emit(LogEvent logEvent) =>
        _lines.Add(
            $"{logEvent.Level} {logEvent.RenderMessage()} {string.Join(' ', logEvent.Properties.OrderBy(field => field.Key, StringComparer.Ordinal).Select(field => $"{field.Key}={field.Value}"))}"
        );

    [Fact]
    public void Progress_IsLoggedEveryTenSeconds_AndNewsAtOnce()
    {
        using var logger = new ProcessLog(new LoggerConfiguration().WriteTo.Sink(this).CreateLogger());
        var log = new CatchUpLog(logger);
        var sound = new CatchUp(new MemberId(0xb), CatchUpStage.Log)
        {
            BytesDone = 1,
            BytesLeft = 2,
            EntriesLeft = 3,
            BytesPerSecond = 4,
            TimeLeft = TimeSpan.FromSeconds(5),
        };
        var done = sound with { Stage = CatchUpStage.Done, Elapsed = TimeSpan.FromSeconds(12) };
        foreach (
            var (second, report) in new[]
            {
                (0, sound),
                (9, sound),
                (10, sound),
                (11, sound with { Problem = CatchUpProblem.TooSlow }),
                (12, done),
                (13, done),
            }
        )
            log.OnTick(new Instant(second * TimeSpan.TicksPerSecond), [report]);

        const string Progress =
            "Information member is catching up bytes-per-second=4 member=\"b\" received-bytes=1 remaining-bytes=2 remaining-entries=3 stage=\"log\" time-left=\"5s\"";
        _lines
            .Should()
            .HaveCount(4)
            .And.StartWith([Progress, Progress])
            .And.EndWith("Information member has caught up member=\"b\" took=\"12s\"");
        _lines[2]
            .Should()
            .StartWith("Warning member cannot catch up ")
            .And.ContainAll("reason=\"too-slow\"", "error=\"clients write as fast");
    }
}
