using System.Text;
using KvStore.Testing;

namespace KvStore.Server.Tests;

public sealed class AuditSettingsTests : IDisposable
{
    private readonly TestFolder _folder = new();

    private string Policy => _folder.Combine("policy.yaml");

    public void Dispose() => _folder.Dispose();

    [Fact]
    public void Flags_SetRotationAndFailure()
    {
        Read().Should().BeNull();
        var settings = Read(
            "--audit-log=a",
            "--audit-log-on-failure=Refuse",
            "--audit-log-maxsize=2",
            "--audit-log-maxbackup=3",
            "--audit-log-maxage=4",
            "--audit-log-compress"
        )!;
        (settings.RefusesCalls, settings.Rotation)
            .Should()
            .Be(
                (
                    true,
                    new LogRotation
                    {
                        FileBytesMax = 2 << 20,
                        BackupsMax = 3,
                        AgeDaysMax = 4,
                        Compresses = true,
                    }
                )
            );
    }

    [Theory]
    [InlineData("*expected drop or refuse*", "--audit-log-on-failure=block")]
    [InlineData("*maxsize*expected 1 to*", "--audit-log-maxsize=0")]
    [InlineData("*maxage*expected 0 to*", "--audit-log-maxage=99999999999")]
    [InlineData("*no effect without --audit-log*", "--audit-policy-file=p")]
    [InlineData("*no effect without --audit-log*", "--audit-log-on-failure=refuse")]
    [InlineData("*expected the path of a file*", "--audit-log=stderr")]
    [InlineData("*the same file*", "--audit-log=./member.log")]
    [InlineData("--audit-policy-file: open missing: no such file*", "--audit-log=a", "--audit-policy-file=missing")]
    public void BadFlag_IsRefused(string error, params string[] arguments) =>
        Invoking(() => Read(arguments)).Should().Throw<ConfigurationException>().WithMessage(error);

    [Theory]
    [InlineData("utf-8", "# secrets\nreads:\n  - /ü/\n  - \"a b*\"\n")]
    [InlineData("utf-16", "Reads:\r\n- /ü/\r\n- 'a b*'")]
    [InlineData("utf-8", """{"reads": ["/ü/", "a b*"]}""")]
    public void Policy_IsReadAsEditorsSaveIt(string encoding, string text)
    {
        File.WriteAllText(Policy, text, Encoding.GetEncoding(encoding));
        var policy = Read("--audit-log=a", "--audit-policy-file", Policy)!.Policy;
        (policy.Covers("/ü/1"u8, []), policy.Covers("a b*"u8, []), policy.Covers("a bc"u8, []))
            .Should()
            .Be((true, true, false));
    }

    [Theory]
    [InlineData("", "1: expected a list")]
    [InlineData("/a/\n/b/", "1: expected a list")]
    [InlineData("reads: /a/", "1: expected a list")]
    [InlineData("reads: []\nread: [/a/]", "2: unknown key read")]
    [InlineData("reads:\n- /a/\n- ~", "3: expected a prefix")]
    [InlineData("reads:\n- /a/*", "2: *without wildcards")]
    [InlineData("reads:\n- /a/\n  - /b/", "2: *one prefix per item")]
    [InlineData("reads:\n- “/a/”", "2: *typographic")]
    [InlineData("reads:\n- /a/\n\0- /b/", "3: a zero byte")]
    [InlineData("reads:\n\t- /a/", "2: indent with spaces")]
    public void BadPolicy_NamesLineAndCause(string text, string error)
    {
        File.WriteAllText(Policy, text);
        Invoking(() => AuditPolicyFile.Read(Policy))
            .Should()
            .Throw<ConfigurationException>()
            .WithMessage($"--audit-policy-file: {Policy}: line {error}*");
    }

    private static AuditSettings? Read(params string[] arguments) =>
        AuditSettings.Read(
            Settings.Join(ServerCommandLine.Read(arguments), new Dictionary<string, string>()),
            ["member.log"]
        );
}
