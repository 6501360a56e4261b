using System.Text.Json.Nodes;
using Google.Protobuf;
using KvStore.Protocol.Tops;

namespace KvStore.Ctl.Tests;

public sealed class TopReportTests
{
    [Fact]
    public void Members_WithDifferentWindows_HaveTheirRatesSummedAndTheNewestSizes()
    {
        var before = Report(null, Member(revision: 1, seconds: 1, Row("/a/", bytes: 100, writes: 0)));
        var report = Report(
            before,
            Member(revision: 2, seconds: 10, Row("/a/", 200, 50)),
            Member(revision: 3, seconds: 2, Row("/a/", 300, 40), Row("/new/", 8, 60))
        );

        report
            .Prefixes.Select(line => (line.Name.ToStringUtf8(), line.Bytes, line.Growth!.Value.Bytes, line.Writes))
            .Should()
            .Equal(("/new/", 8, 4, new TopFigure(60, 30)), ("/a/", 300, 100, new TopFigure(90, 25)));
        var deeper = new TopReport(
            new TopQuery
            {
                Depth = 2,
                Sort = "bytes",
                Rows = 1,
            },
            default,
            report.Members,
            before
        );
        deeper
            .Prefixes.Should()
            .ContainSingle()
            .Which.Should()
            .Match<TopLine>(line => line.Bytes == 300 && !line.Growth.HasValue);
    }

    [Fact]
    public void Queue_ThatTheMemberSendsAsPartOfReceive_IsCountedOnce()
    {
        var slow = new TopCall("m1", new SlowCall { ReceiveMicros = 100, QueueMicros = 70 });

        TopCall.StageNames.Zip(slow.StageMicros).Should().StartWith([("receive", 30L), ("queue", 70L)]);
        slow.Micros.Should().Be(100);
    }

    [Theory]
    [InlineData(false, 0)]
    [InlineData(true, 100)]
    public void Prefix_OnlyOnAMemberThatIsBehind_IsEmptyUnlessRowsAreMissing(bool isTruncated, long bytes)
    {
        var newest = Member(revision: 9, seconds: 1);
        newest.Answer!.Truncated = isTruncated;

        var report = Report(null, Member(revision: 2, seconds: 1, Row("/deleted/", bytes: 100, writes: 3)), newest);

        report.Prefixes.Select(line => (line.Bytes, line.Writes.Count)).Should().Equal((bytes, 3));
    }

    [Theory]
    [InlineData(1, 0)]
    [InlineData(3, 2)]
    [InlineData(40, 10)]
    [InlineData(80, 24)]
    [InlineData(200, 60)]
    public void Text_OfLongNamesWithEscapes_FitsTheScreenAndHasNoControlCharacters(int width, int height)
    {
        var report = Report(
            null,
            Member(
                1,
                10,
                [.. Enumerable.Range(0, 30).Select(row => Row($"\e[2J\n\u009b{new string('é', row * 4)}", row, row))]
            )
        );

        var lines = TopText.Lines(report, width, height);

        lines
            .Should()
            .HaveCount(Math.Min(height, 46))
            .And.NotContain(line => line.Length > width || line.Any(char.IsControl));
    }

    [Fact]
    public void WaitingClients_AreShownInTextAndJson()
    {
        var member = Member(1, seconds: 10, Row("/a/", 0, 0));
        member.Answer!.Waiting.Add(
            new WaitingRow
            {
                Queue = "writes",
                Client = "127.0.0.2",
                User = "bulk",
                Calls = 4000,
                LongestWaitMicros = 2_500_000,
            }
        );

        var report = Report(null, member);

        var row = JsonNode.Parse(TopJson.Of(report))!["waiting"]![0]!;
        $"{row["queue"]} {row["client"]} {row["user"]} {row["calls"]} {row["longest_wait_ms"]}"
            .Should()
            .Be("writes 127.0.0.2 bulk 4000 2500");
        string.Join('\n', TopText.Lines(report))
            .Should()
            .MatchRegex(@"\nWAITING CLIENT .*\n127.0.0.2 +4,000 +2,500 +writes .* bulk");
    }

    [Fact]
    public void NewWatchers_MakeARowBusy_AndHaveARateInTextAndJson()
    {
        var report = Report(
            null,
            Member(
                1,
                seconds: 10,
                Row("/written/", bytes: 9, writes: 20),
                new TopRow(Row("/loop/", 0, 0)) { Watchers = 1, NewWatchers = 300 }
            )
        );

        var row = JsonNode.Parse(TopJson.Of(report))!["prefixes"]![0]!;
        $"{row["name"]} {row["watchers"]} {row["new_watchers"]} {row["new_watchers_per_second"]}"
            .Should()
            .Be("/loop/ 1 300 30");
        string.Join('\n', TopText.Lines(report))
            .Should()
            .MatchRegex(@"\nUSER .* WATCHERS  ERRORS/s .* OUT/s  NEW-WATCHERS/s\n/loop/ .* 1 +0 .* 30\n");
    }

    [Fact]
    public void Json_OfABinaryName_HasTextAndBytes()
    {
        var row = JsonNode.Parse(
            TopJson.Of(Report(null, Member(1, 10, new TopRow { Name = ByteString.CopyFrom(0xff, 0x1b, 0xc3, 0xa9) })))
        )!["prefixes"]![0]!;

        $"{row["name"]} {row["name_base64"]}".Should().Be(@"\xff\x1bé /xvDqQ==");
    }

    private static TopReport Report(TopReport? previous, params TopMember[] members) =>
        new(new TopQuery(), default, members, previous);

    private static TopRow Row(string name, long bytes, long writes) =>
        new()
        {
            Name = ByteString.CopyFromUtf8(name),
            Bytes = bytes,
            Writes = writes,
        };

    private static TopMember Member(int revision, int seconds, params TopRow[] rows) =>
        new("endpoint")
        {
            Answered = TimeSpan.FromSeconds(revision),
            Answer = new TopResponse
            {
                Header = new() { Revision = revision },
                Counting = true,
                WindowMicros = seconds * 1_000_000L,
                Total = new(),
                Prefixes = { rows },
                Users = { rows },
            },
        };
}
