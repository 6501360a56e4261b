using System.IO.Compression;
using KvStore.Grpc.Client;

namespace KvStore.Load.Tests;

/// <summary>
/// Checks that the Kubernetes load has the sizes, the schedule and the values that the manual states.
/// </summary>
public sealed class KubernetesModelTests
{
    [Theory]
    [InlineData(5_000, 150_000, 900_000, 2.2, 1_167, 4)]
    [InlineData(50_000, 500_000, 3_600_000, 8.3, 7_767, 20)]
    public void Model_HasTheSizesOfABusyCluster(
        int nodes,
        long pods,
        long events,
        double gigabytes,
        double writes,
        double megabytesPerSecond
    )
    {
        var model = KubernetesModel.Of(nodes);

        (model.Pods, model.Events, Math.Round(model.StoredBytes / 1e9, 1)).Should().Be((pods, events, gigabytes));
        (Math.Round(model.WritesPerSecond), Math.Round(model.WrittenBytesPerSecond / 1e6))
            .Should()
            .Be((writes, megabytesPerSecond));
    }

    [Fact]
    public void Schedule_HasEachCallAtItsRate()
    {
        var (resources, calls) = Schedule(nodes: 100, seconds: 750);
        int Count(DueKind kind, params IEnumerable<KubernetesResource> of) =>
            calls.Count(call => call.Kind == kind && of.Contains(call.Resource));

        calls.Select(static call => call.At).Should().BeInAscendingOrder();
        (
            Count(DueKind.Put, resources.Leases),
            Count(DueKind.Put, resources.Nodes),
            Count(DueKind.Put, resources.Others)
        )
            .Should()
            .Be((7500, 250, 750));
        (
            Count(DueKind.Put, resources.Pods),
            Count(DueKind.Delete, resources.Pods),
            Count(DueKind.Put, resources.Events)
        )
            .Should()
            .Be((4500, 750, 3750));
        (
            Count(DueKind.Read, resources.Watched),
            Count(DueKind.Progress, resources.Watched),
            Count(DueKind.Count, resources.Events)
        )
            .Should()
            .Be((3000, 22_500, 38));
        calls
            .Where(static call => call.Kind == DueKind.Compact)
            .Select(static call => call.At.TotalSeconds)
            .Should()
            .Equal(0, 300, 600);
        calls.Count(static call => call.Conflicts).Should().BeCloseTo(175, 40);
        calls
            .Where(static call => call.Kind is DueKind.Put or DueKind.Delete)
            .CountBy(static call => call.Server)
            .Select(static each => each.Value)
            .Should()
            .HaveCount(3)
            .And.AllSatisfy(static writes => writes.Should().BeCloseTo(17_500 / 3, 3));
    }

    [Fact]
    public void Schedule_ListsEachWatchedResourceOfEachServer_EveryPeriodOrUpToHalfAPeriodLater()
    {
        var lists = Schedule(nodes: 1, seconds: 750)
            .Calls.Where(static call => call.Kind == DueKind.List)
            .GroupBy(static call => (call.Server, call.Resource), static call => call.At.TotalSeconds)
            .ToList();

        lists.Should().HaveCount(180).And.OnlyContain(times => times.First() < 300 && times.Count() >= 2);
        lists
            .SelectMany(static times => times.Zip(times.Skip(1), static (earlier, later) => later - earlier))
            .Should()
            .OnlyContain(pause => pause >= 300 && pause <= 450);
    }

    [Fact]
    public void Schedule_PutsEachNewPodSixTimes_AndDeletesItLast()
    {
        var (resources, calls) = Schedule(nodes: 1, seconds: 4000);

        calls
            .Where(call =>
                call.Kind is DueKind.Put or DueKind.Delete
                && call.Resource == resources.Pods
                && call.Number == resources.Pods.Stored
            )
            .Select(static call => call.Kind)
            .Should()
            .Equal([.. Enumerable.Repeat(DueKind.Put, 6), DueKind.Delete]);
    }

    [Fact]
    public void Values_CompressToAQuarter_AloneAndTogether()
    {
        foreach (var count in new[] { 1, 100 })
        {
            var values = new byte[count * 10_000];
            for (var i = 0; i < count; i++)
                ObjectValues.Write(values.AsSpan(i * 10_000, 10_000), stamp: i + 1);
            var compressed = new byte[values.Length];

            BrotliEncoder.TryCompress(values, compressed, out var length, quality: 4, window: 22).Should().BeTrue();

            ((double)length / values.Length).Should().BeInRange(0.22, 0.28);
        }
    }

    [Fact]
    public void Value_WithAnyChangedByte_IsDamaged()
    {
        var value = new byte[700];
        ObjectValues.Write(value, stamp: 12345);
        ObjectValues.StampOf(value, 700).Should().Be(12345);
        ObjectValues.StampOf(value.AsSpan(0, 640), 700).Should().Be(ObjectValues.Damaged);

        for (var i = 0; i < value.Length; i++)
        {
            value[i] ^= 1;
            ObjectValues.StampOf(value, 700).Should().Be(ObjectValues.Damaged);
            value[i] ^= 1;
        }
    }

    private static (KubernetesResources Resources, List<DueCall> Calls) Schedule(int nodes, int seconds)
    {
        var plan = new KubernetesPlan
        {
            Model = KubernetesModel.Of(nodes),
            Prefix = "/",
            Channels = [],
            ResourceChannels = [],
            Options = CallOptions.None,
            Period = TimeSpan.FromMinutes(5),
            Duration = TimeSpan.FromSeconds(seconds),
            WarmUp = TimeSpan.Zero,
        };
        var resources = new KubernetesResources(plan.Model, plan.Prefix, plan.Duration, new KubernetesTally());
        return (resources, [.. new KubernetesSchedule(plan, resources).Calls()]);
    }
}
