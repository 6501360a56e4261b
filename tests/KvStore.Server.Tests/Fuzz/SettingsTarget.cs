using System.Text;
using KvStore.Archive;
using KvStore.Archive.Stores;
using KvStore.Grpc;
using KvStore.Platform.Linux;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Fuzzes the readers of settings files. An input is a file's kind and its content. No file or host that a value names
/// is opened.
/// </summary>
public sealed class SettingsTarget : FuzzTarget, IDisposable
{
    private readonly TestFolder _folder = new();

    public override IEnumerable<string> Words =>
        ServerOptions
            .Flags.All.Select(static flag => $"{flag.Name}: ")
            .Concat([
                "<<: ",
                "&a ",
                "*a",
                "!!str ",
                "? ",
                "---\n",
                "0x",
                "1e3",
                "GiB",
                "\\U0010FFFF",
                "unix://",
                "[::1%25a]",
            ]);

    public override IEnumerable<byte[]> StartingInputs() =>
        [
            Parts.Join(
                "config",
                "name: 'm1' # first\nheartbeat-interval: 0x64\npre-vote: off\nquota-backend-bytes: 2GiB\ngrpc-keepalive-timeout: 1m2.5s\n"
            ),
            Parts.Join(
                "config",
                "client-transport-security: &tls\n  auto-tls: true\n  allowed-hostname: [a, b]\npeer-transport-security:\n  <<: *tls\n"
            ),
            Parts.Join(
                "config",
                """{"listen-peer-urls": "http://[::1]:2380", "feature-gates": "InitialCorruptCheck=true", "archive-url": "s3://a/b?region=c"}"""
            ),
            Parts.Join("audit", "reads:\n  - /secrets/\n  - \"\"\n"),
            Parts.Join("variables", "# a comment\nETCD_NAME=\"m\\\"1\"\nETCD_DATA_DIR = '/a b' \\\nc\r\nETCD_NAME=m2"),
            Parts.Join("keys", $"# new\n{new string('7', 64)}\n{Convert.ToBase64String(new byte[32])}\n"),
        ];

    [Fact]
    public void Aliases_ThatStandForGigabytes_AreRefused() =>
        Run(
                Parts.Join(
                    "config",
                    $"name: &a {new string('a', 30_000)}\nlog-outputs: [{string.Concat(Enumerable.Repeat("*a ,", 10_000))}]"
                )
            )
            .Should()
            .BeFalse();

    public void Dispose() => _folder.Dispose();

    protected override bool Read(byte[] input)
    {
        if (Parts.Split(input) is not [var kind, var content])
            return false;
        try
        {
            return Encoding.Latin1.GetString(kind) switch
            {
                "config" => ReadConfig(Saved(content)),
                "audit" => AuditPolicyFile.Read(Saved(content)) is not null,
                "variables" => ReadVariables(new EnvironmentFile(Encoding.UTF8.GetString(content))),
                "keys" => Accepts(() => ArchiveKeys.Parse(ArchiveKeyFile.Read(Saved(content), File.OpenRead))),
                _ => false,
            };
        }
        catch (ConfigurationException)
        {
            return false;
        }
    }

    private static bool ReadConfig(string path)
    {
        var settings = Settings.Join(ServerCommandLine.Read(["--config-file", path]), new Dictionary<string, string>());
        foreach (var flag in ServerOptions.Flags.All.Where(settings.IsSet))
        {
            _ = flag switch
            {
                ServerFlag<bool> typed => settings.Get(typed),
                ServerFlag<long> typed => settings.Get(typed),
                ServerFlag<ulong> typed => settings.Get(typed),
                ServerFlag<TimeSpan> typed => settings.Get(typed),
                ServerFlag<string[]> typed => settings.Get(typed),
                _ => (object)settings.Get((ServerFlag<string>)flag),
            };
            MemberUrl.TryReadOwn(settings.TextOf(flag), out _, out _);
            Accepts(() => ArchiveUrl.Parse(settings.TextOf(flag)));
        }

        return true;
    }

    /// <summary>Checks that the values of an environment file survive being written and read again.</summary>
    private static bool ReadVariables(EnvironmentFile file)
    {
        foreach (var (name, value) in file.Values.Take(5))
        {
            Assert.Equal(value, new EnvironmentFile("").With(name, value).Values[name]);
            Assert.False(file.With(name, null).Values.ContainsKey(name));
        }

        return file.Problems.Count == 0;
    }

    private static bool Accepts(Action parse)
    {
        try
        {
            parse();
            return true;
        }
        catch (FormatException)
        {
            return false;
        }
    }

    private string Saved(byte[] content)
    {
        var path = Path.Combine(_folder.Path, "settings");
        // Delete the old file first, because some file systems do a slow sync when a file is overwritten.
        File.Delete(path);
        File.WriteAllBytes(path, content);
        return path;
    }
}
