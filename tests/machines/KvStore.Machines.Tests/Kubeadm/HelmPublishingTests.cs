namespace KvStore.Machines.Tests;

/// <summary>Installs the published chart on one real node, by the block of docs/start/install.md.</summary>
[Collection(nameof(KubeadmTests))]
public sealed class HelmPublishingTests
{
    [Fact]
    public async Task PublishedChart_PullsThePublishedImage_AndStoresAKey()
    {
        await using var cluster = new ChartCluster(nodes: 1);
        await cluster.StartAsync();
        var node = cluster.First.Container;
        using var publisher = new Publisher(cluster.First.Address);
        await publisher.StartAsync(node);
        await publisher.ShellAsync("build 1.0.9; push 1.0.9");

        await cluster.ShellAsync("mkdir -p /etc/ssl/certs");
        await Podman.CommandAsync("cp", publisher.CertificateFile, $"{node}:/etc/ssl/certs/");
        // The node forgets the image that it has loaded from a file, so that it must download the layer, too.
        await cluster.ShellAsync(
            $$"""
            digest=$(tar -xOf kvstore-$VERSION.oci.tar index.json | jq -r '.manifests[0].digest')
            ctr -n k8s.io images remove --sync $(ctr -n k8s.io images list --quiet "target.digest==$digest")
            helm registry login {{publisher.RegistryHost}} --username publisher --password registry-password
            kubectl -n kvstore create secret docker-registry login --docker-server {{publisher.RegistryHost}} \
              --docker-username publisher --docker-password registry-password
            echo 'image: {pullSecrets: [login]}' > values.yaml
            """
        );

        var install = ShellText.BlocksOf("docs/start/install.md")["published-chart"];
        await cluster.ShellAsync($"REGISTRY={publisher.Registry} VERSION=1.0.9\n{install}");

        (await cluster.ShellAsync("kubectl -n kvstore exec kvstore-1 -- kvctl get a")).Should().Be("a\nb\n");
        (await cluster.ShellAsync("kubectl -n kvstore get events"))
            .Should()
            .Contain($"Successfully pulled image \"{publisher.Registry}/kvstore:1.0.9\"");
    }
}
