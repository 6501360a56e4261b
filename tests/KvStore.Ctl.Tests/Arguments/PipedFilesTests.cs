using KvStore.Grpc;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>Gives kvstore and kvctl pipes in place of files. A pipe delivers its content only once.</summary>
[Trait("Tier", "e2e")]
public sealed class PipedFilesTests : IDisposable
{
    private readonly TestFolder _folder = new();
    private readonly List<ChildProcess> _writers = [];

    public void Dispose()
    {
        _writers.ForEach(static writer => writer.Dispose());
        _folder.Dispose();
    }

    [Theory]
    [InlineData("rsa:2048", "RS256")]
    [InlineData("ed25519", "EdDSA")]
    public async Task CertificatesAndKeys_OfTheMemberAndOfKvctl_Work(string algorithm, string signMethod)
    {
        await ShellAsync(
            $"""
            openssl req -x509 -newkey {algorithm} -nodes -keyout key -out crt -subj /CN=member -addext subjectAltName=IP:127.0.0.1
            openssl rand -hex 32 >archive-key
            mkdir archive
            """
        );
        var url = $"https://127.0.0.1:{FreePorts.Take(1)[0]}";
        using var member = ServerProcess.OneMember(
            Checkout.Server,
            _folder.Combine("data"),
            $"--listen-client-urls={url}",
            $"--advertise-client-urls={url}",
            $"--cert-file={await PipeOfAsync("crt")}",
            $"--key-file={await PipeOfAsync("key")}",
            $"--trusted-ca-file={await PipeOfAsync("crt")}",
            $"--auth-token=jwt,sign-method={signMethod},priv-key={await PipeOfAsync("key")}",
            $"--archive-url=file://{_folder.Combine("archive")}",
            $"--archive-key-file={await PipeOfAsync("archive-key")}"
        );
        member.Start();
        await member.UntilReadyAsync();
        var ctl = $"\"$0\" {string.Join(' ', CtlWords.At(url))} --cacert <(cat crt) --cert <(cat crt) --key <(cat key)";

        (await ShellAsync($"{ctl} put key value")).Should().Be("OK\n");

        // This command connects twice: for the member list, and then to the member.
        (await ShellAsync($"{ctl} endpoint status --cluster")).Should().Contain(url);
        const string Archived =
            "\"$0\" archive get \"file://$PWD/archive\" key --archive-key-file <(cat archive-key) || true";
        await Until.TrueAsync(async () => await ShellAsync(Archived) == "key\nvalue\n");
        member.Process.Errors.Should().NotContain("cannot load");
    }

    [Fact]
    public async Task ConfigFile_OfANewMember_Works()
    {
        var ports = FreePorts.Take(2);
        await File.WriteAllTextAsync(
            _folder.Combine("config"),
            $"""
            data-dir: {_folder.Combine("data")}
            listen-client-urls: http://127.0.0.1:{ports[0]}
            advertise-client-urls: http://127.0.0.1:{ports[0]}
            listen-peer-urls: http://127.0.0.1:{ports[1]}
            initial-advertise-peer-urls: http://127.0.0.1:{ports[1]}
            initial-cluster: default=http://127.0.0.1:{ports[1]}
            """
        );

        using var member = ChildProcess.Start(Checkout.Server, ["--config-file", await PipeOfAsync("config")]);

        await Until.TrueAsync(() => member.Errors.Contains("ready to serve", StringComparison.Ordinal));
        await Kvctl.At($"127.0.0.1:{ports[0]}").SucceedAsync("put", "key", "value");
    }

    [Fact]
    public async Task Pipe_ThatAFileReplaces_YieldsToTheFile()
    {
        await ShellAsync("printf old >old; printf new >new");
        var pipe = await PipeOfAsync("old");
        GivenFiles.ReadAllText(pipe).Should().Be("old");
        File.Delete(pipe);
        GivenFiles.ReadAllText(pipe).Should().Be("old");

        File.Move(_folder.Combine("new"), pipe);

        GivenFiles.ReadAllText(pipe).Should().Be("new");
    }

    [Fact]
    public async Task Pipe_WithoutAnEnd_IsRefused()
    {
        var pipe = await PipeOfAsync("/dev/zero");

        Invoking(() => GivenFiles.ReadAllText(pipe)).Should().Throw<IOException>().WithMessage("*more than 16 MiB");
    }

    /// <summary>Makes a named pipe that delivers the file once. Opening the pipe a second time hangs.</summary>
    private async Task<string> PipeOfAsync(string file)
    {
        var name = $"pipe{_writers.Count}";
        await ShellAsync($"mkfifo {name}");
        _writers.Add(ChildProcess.Start("sh", ["-c", $"exec cat {file} >{name}"], folder: _folder.Path));
        return _folder.Combine(name);
    }

    /// <summary>Runs a script in the test's folder, with kvctl as `$0`, and returns its output.</summary>
    private async Task<string> ShellAsync(string script)
    {
        using var shell = ChildProcess.Start("bash", ["-ec", script, Checkout.Ctl], folder: _folder.Path);
        var result = await shell.FinishAsync(input: "", Timeouts.Usual);
        result.ExitCode.Should().Be(0, result.Errors);
        return result.Output;
    }
}
