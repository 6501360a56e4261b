namespace KvStore.Ctl.Tests;

public sealed class ProgressLineTests
{
    [Theory]
    [InlineData("simple", true)]
    [InlineData("table", true)]
    [InlineData("json", false)]
    [InlineData("fields", false)]
    [InlineData("protobuf", false)]
    public async Task Terminal_GetsEscapeSequences_OnlyWithAFormatForPeople(string format, bool isForPeople)
    {
        var run = new CtlRun { HasTerminal = true };
        using var call = run.Parse("endpoint", "hashkv", "-w", format);

        await call.Progress.InsertAsync("line");

        run.Errors.Should().Be(isForPeople ? "\r\e[Kline" : "line");
    }

    [Fact]
    public async Task WithoutATerminal_NothingIsWritten()
    {
        using var errors = new StringWriter();
        var work = new TaskCompletionSource<int>();
        var shown = new ProgressLine(errors, hasTerminal: false, TimeProvider.System).WhileAsync(work.Task, () =>
            "asked"
        );
        work.SetResult(7);
        (await shown, errors.ToString()).Should().Be((7, ""));
    }

    [Fact]
    public async Task ShortWork_NeedsNoWord()
    {
        using var errors = new StringWriter();
        (
            await new ProgressLine(errors, hasTerminal: true, TimeProvider.System).WhileAsync(Task.FromResult(7), () =>
                "asked"
            ),
            errors.ToString()
        )
            .Should()
            .Be((7, ""));
    }

    /// <summary>The simulated long operation finishes when its progress is polled for the third time.</summary>
    [Fact]
    public async Task LongWork_IsShownAsItGoes_AndTheLineWipedAtItsEnd()
    {
        using var errors = new StringWriter();
        var work = new TaskCompletionSource();
        var asked = 0;
        string Text()
        {
            if (++asked == 3)
                work.SetResult();
            return $"step {asked}";
        }

        await new ProgressLine(errors, hasTerminal: true, TimeProvider.System).WhileAsync(work.Task, Text);
        errors.ToString().Should().Be("\r\u001b[Kstep 1\r\u001b[Kstep 2\r\u001b[Kstep 3\r\u001b[K");
    }

    [Fact]
    public void WorkThatBlocks_IsShownMeanwhile()
    {
        using var errors = new StringWriter();
        using var shown = new ManualResetEventSlim();
        string Text()
        {
            shown.Set();
            return "working";
        }

        var progress = new ProgressLine(errors, hasTerminal: true, TimeProvider.System);
        progress
            .While(() => shown.Wait(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken), Text)
            .Should()
            .BeTrue();
        errors.ToString().Should().EndWith("working\r\u001b[K");
    }

    [Fact]
    public async Task WorkThatFails_FailsAsItself()
    {
        using var errors = new StringWriter();
        var failed = Task.FromException(new InvalidDataException("broken"));
        await Awaiting(() =>
                new ProgressLine(errors, hasTerminal: true, TimeProvider.System).WhileAsync(failed, () => "")
            )
            .Should()
            .ThrowExactlyAsync<InvalidDataException>();
    }

    [Theory]
    [InlineData(0, 60, "0 / 60 [>                             ] 0 %")]
    [InlineData(30, 60, "30 / 60 [===============>              ] 50 %")]
    [InlineData(60, 60, "60 / 60 [==============================] 100 %")]
    [InlineData(61, 60, "61 / 60 [==============================] 100 %")]
    public void Bar_FillsUp(long done, long total, string expected) =>
        ProgressLine.Bar(done, total).Should().Be(expected);
}
