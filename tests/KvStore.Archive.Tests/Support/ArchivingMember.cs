using System.Text;
using KvStore.Client;
using KvStore.Ctl;
using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>Runs a real member that archives to a local folder, and runs kvctl in the test's own process.</summary>
public sealed class ArchivingMember : IAsyncLifetime
{
    private readonly List<IDisposable> _owned = [];

    public TestFolder Folder { get; } = new();

    public string Url => "file://" + Folder.Combine("archive");

    public ServerProcess Server { get; private set; } = null!;

    public KvClient Client { get; private set; } = null!;

    /// <summary>Further flags of the member.</summary>
    public string[] Flags { get; init; } = ["--max-txn-ops", "20"];

    /// <summary>Further environment variables of kvctl.</summary>
    public Dictionary<string, string> Variables { get; } = [];

    public static KvClientOptions OptionsFor(ServerProcess member) =>
        new()
        {
            Endpoints = ["http://" + member.Endpoint],
            CallTimeout = TimeSpan.FromSeconds(60),
            ConnectTimeout = TimeSpan.FromSeconds(60),
        };

    public async ValueTask InitializeAsync()
    {
        (Server, Client) = await StartAsync(NewMember("data", ["--archive-url", Url, .. Flags]));
        await Until.ArchivedAsync(Client);
    }

    public ServerProcess NewMember(string directory, params string[] flags) =>
        ServerProcess.OneMember(Checkout.Server, Folder.Combine(directory), flags);

    public async Task<(ServerProcess Server, KvClient Client)> StartAsync(ServerProcess member)
    {
        var client = Connect(member);
        _owned.Add(member);
        member.Start();
        await member.UntilReadyAsync();
        return (member, client);
    }

    /// <summary>This fixture disposes the client.</summary>
    public KvClient Connect(ServerProcess member)
    {
        var client = new KvClient(OptionsFor(member));
        _owned.Add(client);
        return client;
    }

    /// <summary>Returns the flags that a restore needs to create this member's data directory.</summary>
    public static string[] RestoreFlags(ServerProcess member) =>
        [
            .. new[] { "--name", "--data-dir", "--initial-cluster", "--initial-advertise-peer-urls" }.SelectMany(flag =>
                new[] { flag, member.Arguments[member.Arguments.ToList().IndexOf(flag) + 1] }
            ),
        ];

    public Task<ProcessResult> CtlAsync(params string[] words) => CtlAsync(new StringWriter(), words);

    public Task<ProcessResult> CtlAsync(StringWriter output, params string[] words) =>
        CtlAsync(output, new SortSpace(), words);

    internal async Task<ProcessResult> CtlAsync(StringWriter output, SortSpace space, params string[] words)
    {
        using var errors = new StringWriter();
        var variables = new Dictionary<string, string>(Variables)
        {
            ["KVCTL_COMMAND_TIMEOUT"] = "60s",
            ["KVCTL_DIAL_TIMEOUT"] = "60s",
        };
        if (Server is not null && !words.Contains("--endpoints"))
            variables["KVCTL_ENDPOINTS"] = Server.Endpoint;
        var environment = new CtlEnvironment
        {
            Input = TextReader.Null,
            Output = output,
            Errors = errors,
            HasTerminal = false,
            SortSpace = space,
            Variables = variables,
            AskPassword = static _ => "",
        };
        var code = await Ctl.Program.RunAsync([.. words.Select(GoText.Of)], environment, CancellationToken.None);
        return new ProcessResult((int)code, Shown(output), Shown(errors));
    }

    /// <summary>The standard output of a command that must succeed.</summary>
    public async Task<string> SucceedAsync(params string[] words)
    {
        var result = await CtlAsync(words);
        result.ExitCode.Should().Be(0, result.ToString());
        return result.Output;
    }

    /// <summary>A copy of the archive, which a test may damage.</summary>
    public string CopyArchive(string name)
    {
        var from = Folder.Combine("archive");
        var to = Folder.Combine(name);
        foreach (
            var file in Directory
                .GetFiles(from, "*", SearchOption.AllDirectories)
                .Where(static file => !file.Contains("/unfinished/", StringComparison.Ordinal))
        )
        {
            var copy = Path.Combine(to, Path.GetRelativePath(from, file));
            Directory.CreateDirectory(Path.GetDirectoryName(copy)!);
            File.Copy(file, copy);
        }

        return to;
    }

    public ValueTask DisposeAsync()
    {
        _owned.ForEach(static owned => owned.Dispose());
        Folder.Dispose();
        return ValueTask.CompletedTask;
    }

    private static string Shown(StringWriter written) =>
        Encoding.UTF8.GetString(Encoding.Latin1.GetBytes(written.ToString()));
}
