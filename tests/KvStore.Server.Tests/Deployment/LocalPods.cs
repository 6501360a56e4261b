using System.Globalization;
using System.Text.RegularExpressions;
using KvStore.Testing;
using YamlDotNet.RepresentationModel;
using static KvStore.Server.Tests.HelmChart;

namespace KvStore.Server.Tests;

/// <summary>
/// Runs the containers of a chart with three members as local processes, with the variables that the kubelet would
/// give them. The pods' names become ports of loopback, and their volumes become folders.
/// </summary>
internal sealed partial class LocalPods : IDisposable
{
    /// <summary>There is one pod for each of the three members, and one for a job.</summary>
    private const int Pods = 4;

    /// <summary>A job starts kvctl about twenty times, perhaps on a busy machine.</summary>
    public static readonly TimeSpan Patience = TimeSpan.FromMinutes(8);

    private readonly TestFolder _folder = new();
    private readonly int[] _ports = FreePorts.Take(3 * Pods);
    private readonly List<ServerProcess> _started = [];

    private LocalPods() { }

    /// <summary>Makes the files of the Secrets. The passwords of root and shop are "secret".</summary>
    public static async Task<LocalPods> MakeAsync()
    {
        var pods = new LocalPods();
        var root = pods._folder.Path;
        await TestCertificates.MakeAsync(root, "ca");
        await TestCertificates.MakeAsync(
            root,
            "member",
            "server",
            "localhost,127.0.0.1,kvstore-0.kvstore-peers.prod.svc"
        );
        await TestCertificates.MakeAsync(root, "client", "root");
        foreach (var (secret, name) in new[] { ("server", "server"), ("client", "root") })
        {
            var folder = Directory.CreateDirectory($"{root}/certs/{secret}").FullName;
            File.Copy($"{root}/ca.crt", $"{folder}/ca.crt");
            File.Copy($"{root}/{name}.crt", $"{folder}/tls.crt");
            File.Copy($"{root}/{name}.key", $"{folder}/tls.key");
        }

        Directory.CreateDirectory($"{root}/passwords");
        await File.WriteAllTextAsync($"{root}/passwords/root", "secret");
        await File.WriteAllTextAsync($"{root}/passwords/shop", "secret");
        return pods;
    }

    public ServerProcess StartMember(Dictionary<string, YamlMappingNode> objects, int number)
    {
        var name = $"kvstore-{number}";
        var variables = Variables(
            objects["StatefulSet/kvstore"],
            name,
            Fields(objects["ConfigMap/kvstore-settings"]["data"])
        );
        var member = new ServerProcess(
            Checkout.Server,
            name,
            _ports[3 * number],
            _ports[(3 * number) + 1],
            [],
            variables
        );
        _started.Add(member);
        member.Start();
        return member;
    }

    public ChildProcess StartJob(YamlNode job)
    {
        var variables = Variables(job, "job-3", []);
        variables["PATH"] =
            $"{Path.GetDirectoryName(Checkout.Server)}:{Path.GetDirectoryName(Checkout.Ctl)}:{Environment.GetEnvironmentVariable("PATH")}";
        var command = Texts(PodOf(job)["containers"][0]["command"])
            .Select(word => InFolder(word.Replace("$$", "$")))
            .ToArray();
        return ChildProcess.Start(command[0], command[1..], variables);
    }

    public async Task LoseVolumeAsync(ServerProcess member)
    {
        await member.KillAsync();
        Directory.Delete(_folder.Combine(member.Name), recursive: true);
    }

    /// <summary>Runs kvctl with the administrator's certificate.</summary>
    public Task<ProcessResult> KvctlAsync(int number, params string[] words) =>
        Kvctl
            .At($"https://127.0.0.1:{_ports[3 * number]}")
            .With(TestCertificates.CtlFlags(_folder.Path, "root"))
            .RunAsync(words);

    public static async Task UntilPrintedAsync(ChildProcess process, string text)
    {
        string Printed() => process.Output + process.Errors;
        bool IsOver() => Printed().Contains(text, StringComparison.Ordinal) || process.HasExited;
        await Until.TrueAsync(IsOver, Patience, details: Printed, what: $"the process prints '{text}'");
        if (process.HasExited)
            await process.WaitForExitAsync(Patience);
        Printed().Should().Contain(text);
    }

    public void Dispose()
    {
        _started.ForEach(static member => member.Dispose());
        _folder.Dispose();
    }

    private Dictionary<string, string> Variables(YamlNode owner, string pod, Dictionary<string, string> variables)
    {
        var given = new Dictionary<string, string>
        {
            ["metadata.name"] = pod,
            ["metadata.namespace"] = "prod",
            ["spec.nodeName"] = "node-of-" + pod,
            ["limits.memory"] = "1073741824",
        };
        foreach (var variable in ((YamlSequenceNode)PodOf(owner)["containers"][0]["env"]).Cast<YamlMappingNode>())
        {
            variables[variable["name"].ToString()] = variable.Children.TryGetValue("value", out var value)
                ? Reference().Replace(value.ToString(), match => variables[match.Groups[1].Value])
                : given[variable["valueFrom"].AllNodes.Last().ToString()];
        }

        variables["ETCD_DATA_DIR"] = _folder.Combine(pod);
        return variables.ToDictionary(static pair => pair.Key, pair => InFolder(OnLoopback(pair.Value, pod)));
    }

    private string InFolder(string text) => MountedSecret().Replace(text, match => _folder.Path + match.Value);

    private string OnLoopback(string text, string pod) =>
        Address()
            .Replace(text, match =>
            {
                var number = (match.Groups["pod"].Success ? match.Groups["pod"].Value : pod)[^1] - '0';
                var port = int.Parse(match.Groups["port"].Value, CultureInfo.InvariantCulture);
                return $"127.0.0.1:{_ports[(3 * number) + port - 2379]}";
            });

    [GeneratedRegex(@"\$\((\w+)\)")]
    private static partial Regex Reference();

    [GeneratedRegex("/certs/|/passwords")]
    private static partial Regex MountedSecret();

    [GeneratedRegex(@"(0\.0\.0\.0|(?<pod>kvstore-\d)\.kvstore-peers\.prod\.svc):(?<port>\d+)")]
    private static partial Regex Address();
}
