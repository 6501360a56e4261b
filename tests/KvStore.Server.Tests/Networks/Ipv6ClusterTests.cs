using System.Globalization;
using KvStore.Platform.Linux;
using KvStore.Testing;
using YamlDotNet.RepresentationModel;
using static KvStore.Server.Tests.Ipv6Room;

namespace KvStore.Server.Tests;

/// <summary>The procedures of the manual, on machines that have only IPv6.</summary>
[Trait("Tier", "e2e")]
public sealed class Ipv6ClusterTests : IDisposable
{
    private static readonly int[] _three = [1, 2, 3];

    private readonly Ipv6Room _room = new();

    /// <summary>
    /// The manual's command blocks for the administrator's machine run unchanged. The test stands in for apt and
    /// systemd.
    /// </summary>
    [Theory]
    [InlineData("fd00::{0}")]
    [InlineData("kv{0}.test")]
    [InlineData("fe80::{0}%Net0")]
    public async Task FirstStart_AndAReplacement_ByTheGuide(string address)
    {
        string AddressOf(int machine) => string.Format(CultureInfo.InvariantCulture, address, machine);
        await _room.OpenAsync();
        await _room.ShellAsync(Admin, "mkdir cluster; echo ETCD_DATA_DIR=$PWD/data > cluster/settings.env");
        await _room.ShellAsync(
            Admin,
            _three.Aggregate(OperationsGuide.Block("create"), (block, n) =>
                block.Replace($"10.0.0.{n}", AddressOf(n), StringComparison.Ordinal)
            )
        );
        var members = await Task.WhenAll(_three.Select(InstallAndStartAsync));
        await Task.WhenAll(members.Select(static member => member.UntilReadyAsync()));
        var table = await _room.ShellAsync(Admin, OperationsGuide.Block("first-status"));
        table.Should().Contain("3 of 3 healthy");
        await _room.ShellAsync(
            Admin,
            $"kvctl put before 1; curl -sSfg --noproxy '*' http://{(address.Contains(':', StringComparison.Ordinal) ? $"[{AddressOf(1).Replace("%", "%25", StringComparison.Ordinal)}]" : AddressOf(1))}:2381/readyz"
        );
        (await _room.AttemptAsync(Admin, "kvctl doctor"))
            .Output.Should()
            .Contain("3 members")
            .And.NotContainAny("Unreachable", "MemberDown", "Not checked");

        await members[2].KillAsync();
        var names = $"OLD=member3 NEW=member4 ADDRESS={AddressOf(4)}\n";
        await _room.ShellAsync(Admin, names + OperationsGuide.Block("replace-member"));
        await (await InstallAndStartAsync(4)).UntilReadyAsync();
        await _room.ShellAsync(Admin, names + OperationsGuide.Block("remove-member"));
        await members[0].TerminateAsync();
        (await _room.ShellAsync(Admin, "kvctl put after 2; kvctl get before --print-value-only"))
            .Should()
            .Be("OK\n1\n");
    }

    /// <summary>etcd listens on 0.0.0.0, as charts set it up, and KvStore gets the same flags.</summary>
    [Fact]
    public async Task Takeover_OfThreeMembers_KeepsClientsAndPeers()
    {
        const string Endpoints =
            "export KVCTL_ENDPOINTS=http://[fd00::1]:2379,http://[fd00::2]:2379,http://[fd00::3]:2379\n";
        static string[] Flags(int n) =>
            [
                $"--name=m{n}",
                $"--data-dir=m{n}",
                "--listen-client-urls=http://0.0.0.0:2379",
                "--listen-peer-urls=http://0.0.0.0:2380",
                $"--advertise-client-urls=http://[fd00::{n}]:2379",
                $"--initial-advertise-peer-urls=http://[fd00::{n}]:2380",
                "--initial-cluster="
                    + string.Join(',', _three.Select(static other => $"m{other}=http://[fd00::{other}]:2380")),
            ];
        await _room.OpenAsync();
        // Without 127.0.0.1, Go concludes that one socket cannot accept both IPv4 and IPv6.
        foreach (var n in _three)
            await _room.ShellAsync(n, "ip address add 127.0.0.1/8 dev lo");
        var members = _three.ToDictionary(static n => n, n => _room.Start(n, Checkout.Etcd, Flags(n)));
        await Task.WhenAll(members.Values.Select(static member => member.UntilReadyAsync()));
        var check = await _room.ShellAsync(Admin, Endpoints + "kvctl put before 1; kvctl takeover check");
        check.Should().Contain("can be taken over").And.NotContain("peer URL");

        foreach (var n in _three)
        {
            await members[n].TerminateAsync();
            members[n] = _room.Start(n, Checkout.Server, Flags(n));
        }

        await Task.WhenAll(members.Values.Select(static member => member.UntilReadyAsync()));
        foreach (var n in _three)
        {
            (
                await _room.ShellAsync(
                    Admin,
                    $"e() {{ etcdctl --dial-timeout=30s --command-timeout=30s --endpoints=[fd00::{n}]:2379 \"$@\"; }}; e put after {n}; e get before"
                )
            )
                .Should()
                .Be("OK\nbefore\n1\n");
        }
    }

    /// <summary>
    /// The test stands in for the kubelet and the cluster's DNS: it gives each machine the variables and Secrets of a
    /// pod.
    /// </summary>
    [Fact]
    public async Task Chart_AsRendered_StartsAndAnswersItsProbes()
    {
        Assert.SkipWhen(
            Checkout.Helm is null,
            "helm is missing: './build.sh test-e2e' brings it if micromamba is installed"
        );
        await _room.OpenAsync();
        var rendered = new YamlStream();
        rendered.Load(
            new StringReader(
                await _room.ShellAsync(
                    Admin,
                    $"{Checkout.Helm} template kvstore {Checkout.Root}/deploy/helm/kvstore --namespace=prod"
                )
            )
        );
        var objects = rendered
            .Documents.Select(static document => document.RootNode)
            .OfType<YamlMappingNode>()
            .ToDictionary(static made => $"{made["kind"]}/{made["metadata"]["name"]}");
        foreach (var secret in new[] { "server", "client" })
        {
            var folder = Directory.CreateDirectory(_room.PathOf($"certs/{secret}"));
            foreach (var (file, content) in (YamlMappingNode)objects[$"Secret/kvstore-{secret}"]["data"])
                await File.WriteAllBytesAsync(
                    Path.Combine(folder.FullName, file.ToString()),
                    Convert.FromBase64String(content.ToString())
                );
        }

        // Give each simulated machine 127.0.0.1, because a Kubernetes pod has that address even on an IPv6-only
        // network.
        foreach (var n in _three)
            await _room.ShellAsync(
                n,
                $"ip address add 127.0.0.1/8 dev lo; sed /kv{n}.test/d hosts > new; echo fd00::{n} kvstore-{n - 1}.kvstore-peers.prod.svc{{.cluster.local,}} >> new; cat new > hosts"
            );
        var pods = _three.ToDictionary(static n => n, n => VariablesOfPod(objects, n - 1));
        await Task.WhenAll(_three.Select(n => _room.Start(n, Checkout.Server, [], pods[n]).UntilReadyAsync()));

        var container = objects["StatefulSet/kvstore"]["spec"]["template"]["spec"]["containers"][0];
        foreach (var probe in new[] { "startupProbe", "livenessProbe", "readinessProbe" })
            (
                await _room.ShellAsync(
                    Admin,
                    $"curl -sSfg --noproxy '*' http://[fd00::2]:2381{container[probe]["httpGet"]["path"]}"
                )
            )
                .Should()
                .Be("ok\n");
        var ofKvctl = string.Concat(
            pods[1]
                .Where(static variable => variable.Key.StartsWith("KVCTL_", StringComparison.Ordinal))
                .Select(static variable => $"export {variable.Key}={variable.Value}\n")
        );
        await _room.ShellAsync(
            1,
            ofKvctl + "kvctl put k v; kvctl endpoint health --cluster; KVCTL_ENDPOINTS=https://[::1]:2379 kvctl get k"
        );
    }

    public void Dispose() => _room.Dispose();

    private async Task<ServerProcess> InstallAndStartAsync(int machine)
    {
        await _room.ShellAsync(
            machine,
            $"mkdir etc{machine}; echo ETCD_DATA_DIR=$PWD/data > etc{machine}/kvstore.env; kvctl member install cluster/member{machine}.member --config-dir etc{machine}"
        );
        var settings = EnvironmentFile.Read(_room.PathOf($"etc{machine}/kvstore.env")).Values.ToDictionary();
        settings["ETCD_DATA_DIR"] += machine;
        return _room.Start(machine, Checkout.Server, [], settings);
    }

    private Dictionary<string, string> VariablesOfPod(Dictionary<string, YamlMappingNode> objects, int ordinal)
    {
        var variables = ((YamlMappingNode)objects["ConfigMap/kvstore-settings"]["data"]).ToDictionary(
            static pair => pair.Key.ToString(),
            static pair => pair.Value.ToString()
        );
        variables["ETCD_NAME"] = $"kvstore-{ordinal}";
        variables["NAMESPACE"] = "prod";
        var listed = (YamlSequenceNode)
            objects["StatefulSet/kvstore"]["spec"]["template"]["spec"]["containers"][0]["env"];
        foreach (
            var variable in listed
                .Cast<YamlMappingNode>()
                .Where(static variable => variable.Children.ContainsKey("value"))
        )
        {
            variables[variable["name"].ToString()] = variables
                .Aggregate(variable["value"].ToString(), static (text, known) =>
                    text.Replace($"$({known.Key})", known.Value, StringComparison.Ordinal)
                )
                .Replace("/certs/", _room.PathOf("certs/"), StringComparison.Ordinal)
                .Replace("/var/lib/kvstore", _room.PathOf($"volume{ordinal}"), StringComparison.Ordinal);
        }

        return variables;
    }
}
