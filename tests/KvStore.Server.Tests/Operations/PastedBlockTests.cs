using System.Text.RegularExpressions;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests that the manual's blocks for Kubernetes stop at a failure when pasted into a shell without <c>set -e</c>.
/// Programs are not run; their calls are only recorded.
/// </summary>
[Trait("Tier", "e2e")]
public sealed partial class PastedBlockTests
{
    private const string Kubernetes = "docs/reference/manifests.md",
        Helm = "docs/operate/kubernetes.md";

    /// <summary>
    /// Shell stubs that record each call, and fail call number $FAILING. <c>kubectl get</c> is not recorded, and finds
    /// nothing.
    /// </summary>
    private const string StandIns = """
        PATH=/nonexistent
        : > calls
        command_not_found_handle() {
          [ "$1 $2" != 'kubectl get' ] || return 1
          echo "$*" >> calls
          mapfile made < calls
          [ "${#made[@]}" != "$FAILING" ]
        }
        deploy/certs/make-certs.sh() { command_not_found_handle make-certs.sh "$@"; }
        deploy/kubernetes/members.sh() { command_not_found_handle members.sh "$@"; }
        """;

    [Theory]
    [InlineData(Kubernetes)]
    [InlineData(Helm)]
    [InlineData("docs/start/install.md")]
    public async Task EveryBlock_WhenACommandFails_StopsAndFails(string page)
    {
        foreach (var block in BlocksOf(page).SelectMany(blocks => blocks))
            await FailEachCommandAsync(block, "VERSION=1 REVISION=1 COUNT=5");
    }

    /// <summary>
    /// The other blocks of kubeadm.md need no test: they have one command or one pipeline, or only set variables.
    /// </summary>
    [Theory]
    [InlineData("install")]
    [InlineData("check")]
    [InlineData("replace")]
    [InlineData("undo")]
    [InlineData("backup")]
    [InlineData("stop")]
    [InlineData("restore")]
    [InlineData("restore-etcd")]
    [InlineData("back")]
    public Task BlockForKubeadm_WhenACommandFails_StopsAndFails(string name) =>
        FailEachCommandAsync(
            BlocksOf("docs/operate/kubeadm.md")[name].Single(),
            "flag() { :; }; grep() { :; }; ls() { false; }; K=. DATA=data BUMP=1 CLUSTER=c TOOL=etcdutl"
        );

    [Theory]
    [InlineData(Kubernetes, "upgrade", "VERSION")]
    [InlineData(Kubernetes, "scale", "COUNT")]
    [InlineData(Helm, "scale", "COUNT")]
    public async Task Block_WithoutItsVariable_FailsAndChangesNothing(string page, string block, string variable)
    {
        var (exitCode, calls) = await RunAsync(
            BlocksOf(page)[block].Single(),
            $"VERSION=1 FAILING=0; unset {variable}"
        );
        calls.Should().BeEmpty();
        exitCode.Should().NotBe(0);
    }

    [Theory]
    [InlineData("start")]
    [InlineData("upgrade")]
    public async Task Rollout_WhenComplete_RecordsTheCluster(string block) =>
        (await RunAsync(BlocksOf(Kubernetes)[block].Single(), "VERSION=1 FAILING=0"))
            .Calls.Should()
            .ContainInOrder("kubectl rollout status statefulset/kvstore", "members.sh record");

    private static ILookup<string, string> BlocksOf(string page) =>
        Fence()
            .Matches(File.ReadAllText(Path.Combine(Checkout.Root, page)))
            .ToLookup(match => match.Groups[1].Value, match => match.Groups[2].Value, StringComparer.Ordinal);

    private static async Task FailEachCommandAsync(string block, string variables)
    {
        var whole = await RunAsync(block, $"{variables} FAILING=0");
        whole.ExitCode.Should().Be(0, block);
        whole.Calls.Should().NotBeEmpty(block);
        for (var failing = 1; failing <= whole.Calls.Length; failing++)
        {
            var cut = await RunAsync(block, $"{variables} FAILING={failing}");
            cut.Calls.Should().Equal(whole.Calls[..failing]);
            cut.ExitCode.Should().NotBe(0, cut.Calls[^1]);
        }
    }

    private static async Task<(int ExitCode, string[] Calls)> RunAsync(string block, string variables)
    {
        using var folder = new TestFolder();
        var result = await ChildProcess.RunAsync(
            "bash",
            ["-c", $"cd '{folder.Path}' || exit\n{StandIns}\n{variables}\n{block}"]
        );
        return (result.ExitCode, await File.ReadAllLinesAsync(folder.Combine("calls")));
    }

    [GeneratedRegex(@"^```sh ?(\S*)\n(.*?)^```$", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex Fence();
}
