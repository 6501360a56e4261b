using System.Text;
using System.Text.RegularExpressions;
using Google.Protobuf;
using KvStore.Protocol.Mvcc;
using KvStore.Testing;
using static KvStore.Ctl.Tests.ExportFiles;

namespace KvStore.Ctl.Tests;

public sealed class ExportFileTests
{
    /// <summary>
    /// The JSON output of etcdctl 3.5's `get`, which omits the fields of an empty value and of a missing lease.
    /// </summary>
    public const string OfEtcdctl =
        """{"header":{"cluster_id":14841639068965178418,"member_id":10276657743932975437,"revision":3,"raft_term":2},"kvs":[{"key":"YQ==","create_revision":2,"mod_revision":2,"version":1,"value":"MQ==","lease":7587869753120155141},{"key":"Yg==","create_revision":3,"mod_revision":3,"version":1}],"count":2}""";

    private static readonly string _saved = Of("/", "a=é😀", "b=");
    private static readonly KeyRecord[] _savedKeys = [Record("/a", "é😀"), Record("/b", "")];

    [Fact]
    public void RandomKeysAndValues_WrittenAndRead_KeepEveryByte()
    {
        var random = new Random(1);
        var records = new List<KeyRecord>();
        for (var i = 0; i < 500; i++)
        {
            var pair = new KeyValue
            {
                Key = ByteString.CopyFrom([(byte)random.Next(256), .. RandomBytes(random).Span]),
                Value = RandomBytes(random),
                Lease = random.Next(2) * random.NextInt64(long.MinValue, long.MaxValue),
            };
            records.Add(new KeyRecord(pair) { TtlSeconds = pair.Lease == 0 ? 0 : random.Next(3) });
        }

        var file = Write(ByteString.Empty, records);

        Assert.Equal(records, Read(file));
        file.AsSpan().Count((byte)'\n').Should().Be(records.Count + 2);
    }

    [Fact]
    public void ExampleOfTheReference_IsWrittenAsItIsShown()
    {
        var page = File.ReadAllText(Path.Combine(Checkout.Root, "docs/reference/export.md")).ReplaceLineEndings("\n");
        var example = Encoding.UTF8.GetBytes(Regex.Match(page, "(?s)```json\n(.*?)```").Groups[1].Value);

        var records = Read(example);

        records[2].Should().Be(Record("/app/session", "ada", lease: 0x694d7a3c1f0b2e05, ttl: 58));
        Write(ByteString.CopyFromUtf8("/app/"), records).Should().Equal(example);
    }

    [Fact]
    public void Text_StaysReadable() =>
        Encoding
            .UTF8.GetString(Write(ByteString.Empty, [Record("<é>", "😀 & \"b\"\n")]))
            .Should()
            .Contain("""{"key":"<é>","value":"😀 & \"b\"\n"}""");

    [Fact]
    public void File_AsEditorsAndShellsSaveIt_HasTheSameKeys()
    {
        string[] texts =
        [
            _saved.ReplaceLineEndings("\r\n"),
            _saved.ReplaceLineEndings("\r"),
            "\n" + _saved.ReplaceLineEndings(" \t\n\n"),
            _saved.TrimEnd(),
            _saved.Replace(",", ",\n  ", StringComparison.Ordinal),
            _saved.Replace("é😀", @"\u00e9\ud83d\ude00", StringComparison.Ordinal),
        ];
        foreach (var text in texts)
        {
            Assert.Equal(_savedKeys, Read(Encoding.UTF8.GetBytes(text)));
            foreach (var encoding in new[] { Encoding.UTF8, Encoding.Unicode, Encoding.BigEndianUnicode })
                Assert.Equal(_savedKeys, Read([.. encoding.Preamble, .. encoding.GetBytes(text)]));
        }
    }

    [Fact]
    public void File_WithTheEndOfTheBufferAtEachByte_HasTheSameKeys()
    {
        var file = Encoding.UTF8.GetBytes(_saved);
        var blanks = Encoding.UTF8.GetBytes(new string(' ', JsonTokens.FirstBufferBytes));
        for (var inBuffer = 0; inBuffer <= file.Length; inBuffer++)
            Assert.Equal(_savedKeys, Read([.. blanks.AsSpan(inBuffer), .. file]));
    }

    [Fact]
    public void File_CutAtAnyByte_IsRefused()
    {
        foreach (var file in new[] { _saved.TrimEnd(), OfEtcdctl }.Select(Encoding.UTF8.GetBytes))
        {
            for (var length = 0; length < file.Length; length++)
                Assert.Throws<CtlException>(() => Read(file[..length]));
        }
    }

    [Fact]
    public void OutputOfEtcdctl_HasItsKeysAndLeases()
    {
        Read(Encoding.UTF8.GetBytes(OfEtcdctl))
            .Should()
            .Equal(Record("a", "1", lease: 7587869753120155141), Record("b", ""));
        Read("""{"header":{"revision":1}}"""u8.ToArray()).Should().BeEmpty();
    }

    [Theory]
    [InlineData("""{"key":"/b","value":"1" """, "invalid JSON*")]
    [InlineData("""{"key":"/b","value":"1""", "invalid JSON*")]
    [InlineData("<<<<<<< HEAD", "invalid JSON*")]
    [InlineData("""{"key":"/b","value":"1","leas":"7"}""", "*no field \"leas\"")]
    [InlineData("""{"key":"/b","value":"1","ttl":5}""", "\"ttl\" needs a \"lease\"*")]
    [InlineData("""{"key":"/b","value":"1","lease":"7","ttl":0}""", "*1 to 9000000000 seconds")]
    [InlineData("""{"key":"/b","value":"1","lease":"x"}""", "*hexadecimal ID")]
    [InlineData("""{"key":"/b","value":1}""", "\"value\" must be in quotes")]
    [InlineData("""{"key":"/b","value":{"a":1}}""", "*must be inside a string")]
    [InlineData("""{"key":"/b"}""", "expected either \"value\" or \"value_base64\"")]
    [InlineData("""{"key":"/b","value":"","value_base64":""}""", "expected either*")]
    [InlineData("""{"key":"/b","value":"1","value":"2"}""", "\"value\" occurs twice")]
    [InlineData("""{"key":"/b","value_base64":"?"}""", "*is not Base64")]
    [InlineData("""{"key":"/b","value":"\ud800"}""", "*not valid Unicode*")]
    [InlineData("""{"key":"/b","value":"é"}""", "*save the file as UTF-8")]
    [InlineData("""{"key":"","value":"1"}""", "the key is empty")]
    [InlineData("""{"key":"b","value":"1"}""", "*lacks the prefix of the first line, \"/\"")]
    [InlineData("""{"end":false}""", "the last line must be*")]
    [InlineData("""{"end":true}{"key":"/b","value":"1"}""", "there is text after the end*")]
    public void WrongLine_InAFileSavedAsLatin1_IsNamed(string line, string message)
    {
        var file = First("/") + "\r\n" + """{"key":"/a","value":""}""" + $"\r\n{line}\n{Last}";

        Invoking(() => Read(Encoding.Latin1.GetBytes(file)))
            .Should()
            .Throw<CtlException>()
            .WithMessage("file, line 4: " + message);
    }

    [Theory]
    [InlineData("", "*expected the first line of an export*")]
    [InlineData("""{"key":"a","value":""}""", "*expected the first line of an export*")]
    [InlineData("""{"format":"kvctl-export","version":2,"prefix":""}""", "*reads only \"version\":1")]
    [InlineData("""{"format":"kvctl-export","version":1,"prefix":""}""", "*without the line {\"end\":true}*")]
    [InlineData("""{"header":{},"kvs":[{"key":"YQ==","value":"MQ=="}],"more":true}""", "*without --limit")]
    [InlineData("""{"header":{},"kvs":[{"key":"YQ=="}],"count":1}""", "*as after --keys-only*")]
    [InlineData("""{"header":{},"kvs":[{"key":"YQ=="}],"more":true}""", "*without --limit")]
    [InlineData("""{"header":{},"count":1}""", "*without --count-only")]
    [InlineData("\u001f\u008b\u0008", "file is compressed with gzip*")]
    public void File_ThatIsIncompleteOrOfAnotherKind_IsRefused(string file, string message) =>
        Invoking(() => Read(Encoding.Latin1.GetBytes(file))).Should().Throw<CtlException>().WithMessage(message);

    [Theory]
    [InlineData(1)]
    [InlineData(5000)]
    [InlineData(long.MaxValue)]
    public void KeySorter_InRunsOfAnySize_AreSortedStably(long runBytes)
    {
        var random = new Random(1);
        var records = Enumerable
            .Range(0, 200)
            .Select(line => Record($"{random.Next(50)}", $"{line}", lease: line, ttl: line + 1) with { Line = line })
            .ToList();
        using var sorted = new KeySorter(new SortSpace { RunBytes = runBytes });

        records.ForEach(sorted.Add);

        var expected = records.OrderBy(static record => record.Key.ToStringUtf8(), StringComparer.Ordinal).ToList();
        Assert.Equal(expected, sorted.Read());
        Assert.Equal(expected, sorted.Read());
    }
}
