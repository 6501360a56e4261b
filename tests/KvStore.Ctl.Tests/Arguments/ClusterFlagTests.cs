using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>With `--cluster`, a command that is given one endpoint acts on every member.</summary>
[Trait("Tier", "e2e")]
public sealed class ClusterFlagTests
{
    [Fact]
    public async Task Cluster_MeansEveryMemberOfTheList()
    {
        using var cluster = await ProcessCluster.StartAsync(new());
        var members = cluster.Members;
        var urls = members.Select(member => "http://" + member.Endpoint).Order(StringComparer.Ordinal).ToArray();
        (await LinesAsync(": ", "endpoint", "health", "--cluster"))
            .Should()
            .Equal(urls.Select(url => url + " is healthy"));
        (await LinesAsync(", ", "endpoint", "status", "--cluster")).Should().Equal(urls);
        (await LinesAsync(", ", "endpoint", "hashkv", "--cluster")).Should().Equal(urls);
        (await LinesAsync(". ", "defrag", "--cluster"))
            .Should()
            .Equal(urls.Select(url => $"Finished defragmenting etcd member[{url}]"));

        // Returns the text before the separator in each line.
        async Task<IEnumerable<string>> LinesAsync(string separator, params string[] words)
        {
            var run = new CtlRun();
            (await run.RunAsync(["--endpoints", members[0].Endpoint, "--command-timeout", "20s", .. words]), run.Errors)
                .Should()
                .Be((0, ""));
            return run
                .Output.Split('\n', StringSplitOptions.RemoveEmptyEntries)
                .Select(line => line.Split(separator)[0])
                .Order(StringComparer.Ordinal);
        }
    }
}
