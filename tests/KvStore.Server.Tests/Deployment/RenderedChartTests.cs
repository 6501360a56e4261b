using KvStore.Testing;
using YamlDotNet.RepresentationModel;
using static KvStore.Server.Tests.HelmChart;

namespace KvStore.Server.Tests;

/// <summary>The chart as `helm template` and Argo CD render it, where all objects may be applied at once.</summary>
[Trait("Tier", "e2e")]
public sealed class RenderedChartTests
{
    private const string Recover = "KVSTORE_NAMESPACE=prod STATEFULSET=kvstore bash kvstore/members.sh recover";
    private const string Values =
        "--set=tls.source=secret,tls.serverSecret=s,tls.clientSecret=c,auth.enabled=true,auth.passwordSecret=p,auth.users.shop./shop/=readwrite";

    [Fact]
    public async Task FirstApply_WithoutHooks_FoundsTheCluster_AndAuthenticationDoesNotWaitForTheLastMember()
    {
        using var pods = await LocalPods.MakeAsync();
        var objects = await RenderAsync("kvstore", Values, "--no-hooks");
        ServerProcess[] majority = [pods.StartMember(objects, 0), pods.StartMember(objects, 1)];
        await Task.WhenAll(majority.Select(static member => member.UntilReadyAsync()));

        using var job = pods.StartJob(JobOf(objects, "setup"));
        await LocalPods.UntilPrintedAsync(job, "is granted to user shop");
        (await pods.KvctlAsync(0, "--user=shop:secret", "put", "/shop/a", "1")).Output.Should().Be("OK\n");
        (await pods.KvctlAsync(0, "--user=shop:secret", "put", "/other", "1"))
            .Errors.Should()
            .Contain("permission denied");

        pods.StartMember(objects, 2);
        await LocalPods.UntilPrintedAsync(job, "all 3 members have started");
    }

    [Fact]
    public async Task AutoRepair_ReplacesALostVolume_AndFoundsNothingAfterTheFirstInstallation()
    {
        const string Repair = Values + ",autoRepair=true,settings.ETCD_REPLACE_AFTER=1s";
        using var pods = await LocalPods.MakeAsync();
        var first = await RenderAsync("kvstore", Repair);
        var members = Enumerable.Range(0, 3).Select(number => pods.StartMember(first, number)).ToArray();
        await Task.WhenAll(members.Select(static member => member.UntilReadyAsync()));
        using var job = pods.StartJob(JobOf(first, "setup"));
        await LocalPods.UntilPrintedAsync(job, "all 3 members have started");
        (await pods.KvctlAsync(0, "put", "key", "value")).Output.Should().Be("OK\n");

        var later = await RenderAsync("kvstore", Repair + ",founded=true");
        await pods.LoseVolumeAsync(members[1]);
        members[1] = pods.StartMember(later, 1);
        await members[1].UntilReadyAsync();
        members[1].Process.Errors.Should().Contain("replaces its old member");
        (await pods.KvctlAsync(1, "get", "key", "--consistency=s")).Output.Should().Be("key\nvalue\n");

        await Task.WhenAll(members.Select(pods.LoseVolumeAsync));
        members = [.. Enumerable.Range(0, 3).Select(number => pods.StartMember(later, number))];
        await Task.WhenAll(
            members.Select(static member =>
                LocalPods.UntilPrintedAsync(member.Process, "start all members with --allow-founding")
            )
        );
        members.Should().NotContain(static member => member.Process.Errors.Contains("ready to serve client requests"));
        await LocalPods.UntilPrintedAsync(members[0].Process, Recover);
    }

    [Fact]
    public async Task MemberThatCannotStart_NamesTheScript_AndOnlyAChangeThatRestartsNobodyPassesTheCheck()
    {
        using var pods = await LocalPods.MakeAsync();
        var first = await RenderAsync("kvstore", Values);
        ServerProcess[] majority = [pods.StartMember(first, 1), pods.StartMember(first, 2)];
        await Task.WhenAll(majority.Select(static member => member.UntilReadyAsync()));

        var rolling = await RenderAsync("kvstore", Values + ",founded=true");
        await LocalPods.UntilPrintedAsync(pods.StartMember(rolling, 0).Process, Recover);
        using (var refusing = pods.StartJob(JobOf(rolling, "check")))
            await LocalPods.UntilPrintedAsync(refusing, "add the value manualRestarts: true");

        var manual = await RenderAsync("kvstore", Values + ",founded=true,manualRestarts=true");
        manual["StatefulSet/kvstore"]["spec"]["updateStrategy"]["type"].ToString().Should().Be("OnDelete");
        using var passing = pods.StartJob(JobOf(manual, "check"));
        await passing.WaitForExitAsync(LocalPods.Patience);
        passing.ExitCode.Should().Be(0, passing.Errors);
    }

    [Fact]
    public async Task FirstSync_RunsNoJobBeforeItsObjectsExist_AndItsClaimsLookAsKubernetesStoresThem()
    {
        var objects = await RenderAsync("kvstore", Values + ",serviceAccountName=made-by-this-sync");
        objects.Values.Should().NotContain(static made => made["metadata"].ToString().Contains("PreSync"));
        var claim = Fields(objects["StatefulSet/kvstore"]["spec"]["volumeClaimTemplates"][0]);
        claim.Should().Contain("apiVersion", "v1").And.Contain("kind", "PersistentVolumeClaim");
    }

    [Theory]
    [InlineData("", "")]
    [InlineData(",autoRepair=true", "ETCD_ALLOW_FOUNDING=true")]
    public async Task Founded_EndsTheFirstInstallation_AndRestartsNoMember(string values, string firstSettings)
    {
        var first = await RenderAsync("kvstore", Values + values);
        var later = await RenderAsync("kvstore", Values + values + ",founded=true");
        (SharedFlags(first), SharedFlags(later)).Should().Be((firstSettings, "ETCD_INITIAL_CLUSTER_STATE=existing"));
        later["StatefulSet/kvstore"].ToString().Should().Be(first["StatefulSet/kvstore"].ToString());
        first
            .Keys.Should()
            .NotContain("ConfigMap/kvstore-members", "an apply would undo what members.sh has written there");
    }

    /// <summary>
    /// A Kubernetes Job's pod template is immutable, so a Job that changes with the chart's values needs a new name.
    /// </summary>
    [Theory]
    [InlineData("image.tag=next")]
    [InlineData("auth.users.guest.a=read")]
    [InlineData("settings.ETCD_QUOTA_BACKEND_BYTES=1")]
    public async Task LaterApply_WithOtherValues_ChangesNoJob(string change)
    {
        var first = await RenderAsync("kvstore", $"{Values},founded=true");
        var later = await RenderAsync("kvstore", $"{Values},founded=true,{change}");
        later.Keys.Should().NotContain($"Job/{JobOf(first, "setup")["metadata"]["name"]}");
        foreach (
            var job in first
                .Keys.Intersect(later.Keys)
                .Where(static key => key.StartsWith("Job/", StringComparison.Ordinal))
        )
            later[job].ToString().Should().Be(first[job].ToString());
        Compared(later).Should().NotBe(Compared(first), "Argo CD syncs only if an object differs that is no hook");
    }

    [Fact]
    public async Task Rendering_WithTheUsersSecrets_IsAlwaysTheSame_AndNamesItsNamespace()
    {
        var rendered = (await TemplateAsync("kvstore", Values)).Output;
        (await TemplateAsync("kvstore", Values)).Output.Should().Be(rendered);
        Documents(rendered)
            .Select(static made => made["metadata"]["namespace"].ToString())
            .Should()
            .NotBeEmpty()
            .And.AllBe("prod");
    }

    private static string SharedFlags(Dictionary<string, YamlMappingNode> objects) =>
        string.Join(
            ' ',
            Fields(objects["ConfigMap/kvstore-settings"]["data"])
                .Where(static field => field.Key != "FURTHER_MEMBERS")
                .Select(static field => $"{field.Key}={field.Value}")
        );

    private static string Compared(Dictionary<string, YamlMappingNode> objects) =>
        string.Concat(
            objects
                .Where(static pair => !pair.Key.StartsWith("Job/", StringComparison.Ordinal))
                .Select(static pair => pair.Value)
        );
}
