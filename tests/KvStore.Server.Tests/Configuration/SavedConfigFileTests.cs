using System.Text;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests configuration files as people, editors, spreadsheets and word processors save them. Each variant must give the
/// clean file's settings, or an error with the line and the cause. The member must never fall back to defaults or to
/// another data directory.
/// </summary>
public sealed class SavedConfigFileTests : IDisposable
{
    private const string Clean = """
        # El Peñón
        name: m1
        data-dir: FOLDER/Müller
        heartbeat-interval: 200
        election-timeout: 2000
        quota-backend-bytes: 8589934592
        pre-vote: false
        log-level: warn
        listen-client-urls: http://127.0.0.1:1,http://127.0.0.1:2
        advertise-client-urls: http://127.0.0.1:1
        watch-progress-notify-interval: 5000000000
        peer-transport-security:
          allowed-cn:
            - a
            - b

        """;

    private static readonly Dictionary<string, Func<string, byte[]>> _same = new(StringComparer.Ordinal)
    {
        ["as it is"] = Utf8,
        ["UTF-8 with a byte-order mark"] = static text => [.. Encoding.UTF8.Preamble, .. Utf8(text)],
        ["UTF-16 with a byte-order mark"] = static text =>
            [.. Encoding.Unicode.Preamble, .. Encoding.Unicode.GetBytes(text)],
        ["UTF-16, big end first"] = static text =>
            [.. Encoding.BigEndianUnicode.Preamble, .. Encoding.BigEndianUnicode.GetBytes(text)],
        ["UTF-32"] = static text => [.. Encoding.UTF32.Preamble, .. Encoding.UTF32.GetBytes(text)],
        ["a comment in Latin-1"] = static text =>
            [
                .. Encoding.Latin1.GetBytes(text.Split('\n')[0]),
                .. Utf8(text[text.IndexOf('\n', StringComparison.Ordinal)..]),
            ],
        ["Windows line ends"] = static text => Utf8(text.Replace("\n", "\r\n", StringComparison.Ordinal)),
        ["old Mac line ends"] = static text => Utf8(text.Replace('\n', '\r')),
        ["two kinds of line ends"] = static text => Utf8(text.Replace("1\n", "1\r\n", StringComparison.Ordinal)),
        ["no line end at the end"] = static text => Utf8(text.TrimEnd()),
        ["empty lines"] = static text => Utf8("\n\n" + text.Replace("\n", "\n\n", StringComparison.Ordinal)),
        ["lines of spaces"] = static text => Utf8(text.Replace("\n", "\n   \n", StringComparison.Ordinal)),
        ["spaces and tabs at the ends of lines"] = static text =>
            Utf8(text.Replace("\n", "  \t\n", StringComparison.Ordinal)),
        ["a line of dashes at the top"] = static text => Utf8("---\n" + text),
        ["a line of dashes at the end"] = static text => Utf8(text + "---\n"),
        ["keys in capitals"] = static text =>
            Utf8(
                string.Join(
                        '\n',
                        text.Split('\n')
                            .Select(static line =>
                                line.Split(": ") is [var key, var value]
                                    ? $"{key.ToUpperInvariant()}: {value}"
                                    : line.ToUpperInvariant()
                            )
                    )
                    .Replace("- A", "- a", StringComparison.Ordinal)
                    .Replace("- B", "- b", StringComparison.Ordinal)
            ),
        ["a key as a title"] = Replaced("data-dir", "Data-Dir"),
        ["words in capitals"] = Replaced(("warn", "WARN"), ("false", "FALSE"), ("http:", "HTTP:")),
        ["numbers and words as texts"] = Replaced(
            (": 200\n", ": \"200\"\n"),
            ("8589934592", "'8589934592'"),
            ("false", "\"false\"")
        ),
        ["numbers as programs write them"] = Replaced(
            (": 200\n", ": 0xC8\n"),
            ("2000\n", "2_000.0\n"),
            ("8589934592", "8.589934592e+09"),
            ("5000000000", "5e+09")
        ),
        ["numbers in other bases, with a sign"] = Replaced(
            (": 200\n", ": 0b11001000\n"),
            ("2000\n", "0o3720\n"),
            ("8589934592", "+8589934592")
        ),
        ["a duration with its unit"] = Replaced("5000000000", "5s"),
        ["no as a word"] = Replaced("false", "No"),
        ["lists where etcd has text"] = Replaced(
            "http://127.0.0.1:1,http://127.0.0.1:2",
            "[http://127.0.0.1:1, 'http://127.0.0.1:2']"
        ),
        ["text where etcd has a list"] = Replaced("\n    - a\n    - b", " a, b"),
        ["a URL twice"] = Replaced("http://127.0.0.1:2", "http://127.0.0.1:2,http://127.0.0.1:2"),
        ["a key twice with one value"] = static text => Utf8(text + "name: m1\n"),
        ["a key twice: the last counts"] = static text => Utf8("name: other\n" + text),
        ["a key twice, first without a value"] = static text => Utf8("data-dir:\n" + text),
        ["another key again, without its value"] = static text => Utf8(text + "log-format: json\nlog-format:\n"),
        ["a block from elsewhere"] = static text =>
            Utf8(
                text.Replace("peer-transport-security:", "client-transport-security: &names", StringComparison.Ordinal)
                    + "peer-transport-security:\n  <<: *names\n"
            ),
        ["JSON"] = static text =>
            Utf8(
                string.Join(
                    ",\n",
                    text.Split('\n')[1..11]
                        .Select(static line =>
                            line.Split(": ") is [var key, var value] ? $"\"{key}\": \"{value}\"" : line
                        )
                        .Prepend("{\"peer-transport-security\": {\"allowed-cn\": [\"a\", \"b\"]}")
                ) + "}"
            ),
    };

    private static readonly Dictionary<string, (Func<string, byte[]> Save, int Line, string Cause)> _refused = new(
        StringComparer.Ordinal
    )
    {
        ["Latin-1"] = (
            Encoding.Latin1.GetBytes,
            3,
            "data-dir: \"FOLDER/M\uFFFDller\" has a character that is not UTF-8"
        ),
        ["a key outside its block"] = (
            static text => Utf8(text + "client-cert-auth: true\n"),
            16,
            "move it to the indented lines below client-transport-security"
        ),
        ["a key inside a block"] = (
            static text => Utf8(text + "  data-dir: x\n"),
            16,
            "move it out of the block, to the start of a line"
        ),
        ["the name of a variable"] = (static text => Utf8(text + "ETCD_DATA_DIR: x\n"), 16, "use the key data-dir"),
        ["a path that was damaged before"] = (Replaced("ü", "\uFFFD"), 3, "lost when the file was converted"),
        ["an accent of its own"] = (
            Replaced("ü", "u\u0308"),
            3,
            "an accent as a separate character (U+0308), as macOS writes it, and this directory does not exist"
        ),
        ["a long dash in a path"] = (
            Replaced("Müller", "etcd–1"),
            3,
            "a long dash (U+2013), and this directory does not exist"
        ),
        ["a no-break space after a key"] = (Replaced("name: m1", "name:\u00A0m1"), 2, "a special space (U+00A0)"),
        ["a no-break space that makes a text of the first lines"] = (
            static text =>
                Utf8(text.Replace("name: m1", "name:\u00A0'm1'\n\n# where the data is", StringComparison.Ordinal)),
            2,
            "a special space (U+00A0)"
        ),
        ["a no-break space in a value"] = (
            Replaced("m1", "m\u00A01"),
            2,
            "name: \"m\u00A01\" has a special space (U+00A0)"
        ),
        ["a no-break space as indent"] = (
            Replaced("  allowed-cn", "\u00A0\u00A0allowed-cn"),
            13,
            "a special space (U+00A0)"
        ),
        ["an invisible character"] = (Replaced("m1", "m1\u200B"), 2, "an invisible character (U+200B)"),
        ["typographic quotation marks"] = (Replaced("m1", "“m1”"), 2, "name: “m1” has typographic quotation marks"),
        ["a tab as indent"] = (Replaced("  allowed-cn", "\tallowed-cn"), 13, "indent with spaces, not with a tab"),
        ["a block of code from a page"] = (
            static text => Utf8("```yaml\n" + text + "```\n"),
            1,
            "remove the marks of a code block (```)"
        ),
        ["a period after a word"] = (Replaced("warn", "warn."), 8, "--log-level: unknown value \"warn.\""),
        ["digits in groups"] = (
            Replaced("8589934592", "8,589,934,592"),
            6,
            "quota-backend-bytes: expected a whole number, not \"8,589,934,592\""
        ),
        ["digits in groups with points"] = (
            Replaced(": 200\n", ": 2.000\n"),
            4,
            "heartbeat-interval: expected a whole number that is not negative, not \"2.000\""
        ),
        ["a zero before a number"] = (Replaced(": 200\n", ": 0200\n"), 4, "not \"0200\"; remove the leading zero"),
        ["a minus of a word processor"] = (Replaced("8589934592", "−1"), 6, "not \"−1\""),
        ["a number that a spreadsheet shortened"] = (Replaced("8589934592", "8.59E+09"), 6, "not \"8.59E+09\""),
        ["the commas of a spreadsheet"] = (Replaced("name: m1", "name: m1,"), 2, "name: \"m1,\" ends with a separator"),
        ["the commas of a spreadsheet after a block's key"] = (
            static text => Utf8(text.Replace("\n", ",\n", StringComparison.Ordinal)),
            12,
            "remove the separators at the end of the line"
        ),
        ["the semicolons of a spreadsheet"] = (Replaced("Müller", "Müller;"), 3, "Müller;\" ends with a separator"),
        ["the quotation marks of a spreadsheet"] = (
            Replaced(
                "listen-client-urls: http://127.0.0.1:1,http://127.0.0.1:2",
                "\"listen-client-urls: http://127.0.0.1:1,http://127.0.0.1:2\""
            ),
            9,
            "the whole line is in quotation marks"
        ),
        ["a number and its unit"] = (Replaced(": 200\n", ": 200 ms\n"), 4, "not \"200 ms\""),
        ["neither yes nor no"] = (Replaced("false", "maybe"), 7, "pre-vote: expected true or false, not \"maybe\""),
        ["an underscore in a key"] = (
            Replaced("data-dir", "data_dir"),
            3,
            "unknown key data_dir; did you mean data-dir?"
        ),
        ["a guessed key"] = (
            Replaced("data-dir", "data-directory"),
            3,
            "unknown key data-directory; did you mean data-dir?"
        ),
        ["everything below a heading"] = (
            static text => Utf8(("etcd:\n" + text).Replace("\n", "\n  ", StringComparison.Ordinal)),
            1,
            "the keys below etcd have no effect"
        ),
        ["a block in two parts"] = (
            static text => Utf8(text + "peer-transport-security:\n  auto-tls: true\n"),
            16,
            "is also in line 12, with other keys; join the two blocks"
        ),
        ["a slip in a key"] = (Replaced("data-dir", "data-dri"), 3, "unknown key data-dri; did you mean data-dir?"),
        ["a slip in the key of a block"] = (
            Replaced("allowed-cn", "alowed-cn"),
            13,
            "unknown key peer-transport-security.alowed-cn; did you mean peer-transport-security.allowed-cn?"
        ),
        ["a long dash in a key"] = (Replaced("data-dir", "data–dir"), 3, "did you mean data-dir?"),
        ["a key again, without its value"] = (
            static text => Utf8(text + "data-dir:\n"),
            16,
            "data-dir has no value here, but has one in line 3"
        ),
        ["a key again, with an empty value"] = (
            static text => Utf8(text + "name: ''\n"),
            16,
            "name has no value here, but has one in line 2"
        ),
        ["two spellings of a key"] = (
            static text => Utf8("Name: other\n" + text),
            3,
            "name is also in line 1, as Name, with another value"
        ),
        ["a line of dashes between settings"] = (
            Replaced("log-level", "---\nlog-level"),
            8,
            "starts a second document"
        ),
        ["a block that is none"] = (
            Replaced("peer-transport-security:\n  allowed-cn:\n    - a\n    - b", "peer-transport-security: yes"),
            12,
            "expected keys and values in indented lines below it"
        ),
        ["UTF-16 without a mark"] = (Encoding.Unicode.GetBytes, 1, "not text in UTF-8"),
        ["zeros at the end, after a crash"] = (static text => Utf8(text + "\0\0\0"), 16, "a zero byte"),
        ["a quotation mark that stays open"] = (Replaced("m1", "\"m1"), 2, "double-quoted scalar"),
        ["a bracket that stays open"] = (
            Replaced("http://127.0.0.1:1,", "[http://127.0.0.1:1,"),
            9,
            "this bracket is not closed"
        ),
        ["a colon without its space"] = (Replaced("name: m1", "name:m1"), 2, "write a space after \"name:\""),
        ["times that do not fit each other"] = (
            Replaced("2000", "300"),
            4,
            "--election-timeout[300ms] should be at least as 5 times as --heartbeat-interval[200ms]"
        ),
        ["an address that is none"] = (Replaced("http://127.0.0.1:1,", "127.0.0.1:1,"), 9, "--listen-client-urls: "),
    };

    private readonly TestFolder _folder = new();

    public static TheoryData<string> Saved => [.. _same.Keys];

    public static TheoryData<string> Unclear => [.. _refused.Keys];

    public void Dispose() => _folder.Dispose();

    [Theory]
    [MemberData(nameof(Saved))]
    public void File_WithAClearMeaning_IsReadLikeACleanOne(string how)
    {
        var options = Read(_same[how]);
        (options.Name, options.DataDirectory).Should().Be(("m1", _folder.Combine("Müller")));
        (options.HeartbeatInterval, options.ElectionTimeout)
            .Should()
            .Be((TimeSpan.FromMilliseconds(200), TimeSpan.FromSeconds(2)));
        (options.QuotaBytes, options.PreVote, options.LogLevel).Should().Be((8589934592, false, "warn"));
        options
            .ListenClient.Select(static endpoint => endpoint.Url)
            .Should()
            .Equal("http://127.0.0.1:1", "http://127.0.0.1:2");
        options.AdvertiseClient.Should().Equal("http://127.0.0.1:1");
        options.WatchProgressInterval.Should().Be(TimeSpan.FromSeconds(5));
        options.PeerTls.AllowedCommonNames.Should().Equal("a", "b");
    }

    [Theory]
    [MemberData(nameof(Unclear))]
    public void File_WithoutAClearMeaning_IsRefusedWithTheLineAndTheCause(string how)
    {
        var (save, line, cause) = _refused[how];
        var refusal = Invoking(() => Read(save)).Should().ThrowExactly<ConfigurationException>().Which;
        var message = refusal.Message.Replace(_folder.Path, "FOLDER", StringComparison.Ordinal);
        message.Should().MatchRegex($"^--config-file: FOLDER/etcd.yml: line (\\d+ and )?{line}( and \\d+)?: ");
        message.Should().Contain(cause);
        message.Should().NotContain("\n");
        refusal.ExitCode.Should().Be(1);
    }

    /// <summary>A directory that exists is used under its exact name, however odd that name is.</summary>
    [Fact]
    public void DataDirectory_WithAnOddNameThatExists_IsUsed()
    {
        var odd = Directory.CreateDirectory(_folder.Combine("“Mu\u0308ller” – 1")).FullName;
        Read(text => Utf8(text.Replace(_folder.Combine("Müller"), odd, StringComparison.Ordinal)))
            .DataDirectory.Should()
            .Be(odd);
    }

    [Theory]
    [InlineData("data-path: other", "data-path is unknown; ignoring it (line 2)")]
    [InlineData("client-crl-file: crl.pem", "(line 2); to set this flag, use client-transport-security.crl-file")]
    public void UnknownKey_BesideTheDataDirectory_GetsAWarning(string line, string warning)
    {
        var path = _folder.Combine("etcd.yml");
        File.WriteAllText(path, "data-dir: data\n" + line);
        ConfigFile.Read(path).Warnings.Should().ContainSingle().Which.Should().EndWith(warning);
    }

    [Fact]
    public void DataDirectory_AgainWithoutAValue_StaysTheDefaultForAMemberThatRunsSo()
    {
        var path = _folder.Combine("etcd.yml");
        File.WriteAllText(path, $"name: {_folder.Combine("m1")}\ndata-dir: other\ndata-dir:\n");
        Directory.CreateDirectory(_folder.Combine("m1.etcd/member"));
        var content = ConfigFile.Read(path);
        content.Values.Should().NotContainKey("data-dir");
        content
            .Warnings.Should()
            .Equal("the configuration file's key data-dir is in lines 2 and 3; using the last one");
    }

    /// <summary>Packages install configuration files without any setting, and etcd starts with them.</summary>
    [Theory]
    [InlineData("")]
    [InlineData("# data-dir: data\n")]
    public void File_ThatSetsNothing_GetsAWarning(string text)
    {
        var path = _folder.Combine("etcd.yml");
        File.WriteAllText(path, text);
        ConfigFile.Read(path).Warnings.Should().Equal($"the configuration file {path} is empty; using the defaults");
    }

    private static byte[] Utf8(string text) => Encoding.UTF8.GetBytes(text);

    private static Func<string, byte[]> Replaced(string old, string with) => Replaced((old, with));

    private static Func<string, byte[]> Replaced(params (string Old, string With)[] changes) =>
        text =>
            Utf8(
                changes.Aggregate(text, static (text, change) =>
                    text.Contains(change.Old, StringComparison.Ordinal)
                        ? text.Replace(change.Old, change.With, StringComparison.Ordinal)
                        : throw new InvalidOperationException($"there is no {change.Old} to change")
                )
            );

    private ServerOptions Read(Func<string, byte[]> save)
    {
        var path = _folder.Combine("etcd.yml");
        File.WriteAllBytes(path, save(Clean.Replace("FOLDER", _folder.Path, StringComparison.Ordinal)));
        return ServerOptionsReader.Read(
            Settings.Join(ServerCommandLine.Read(["--config-file", path]), new Dictionary<string, string>())
        );
    }
}
