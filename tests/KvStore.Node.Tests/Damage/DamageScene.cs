using KvStore.Primitives;
using KvStore.Simulation;

namespace KvStore.Node.Tests;

/// <summary>A simulated cluster with some keys, whose first member a test damages and repairs.</summary>
internal sealed class DamageScene
{
    public const int Keys = 30;

    public DamageScene(int members, Func<NodeOptions, NodeOptions>? configure = null)
    {
        Cluster = TestCluster.Founded(members, seed: 80, configure);
        foreach (var member in Cluster.Members)
        {
            member.BeforeStart = (platform, options) =>
            {
                Options = options;
                return (platform, options);
            };
            member.StoreOptions.BeforeScanStep = () => OnScanStep?.Invoke(member);
            member.Start();
        }

        Write("key", Keys);
        Cluster.UntilConverged();
    }

    public TestCluster Cluster { get; }

    public NodeOptions Options { get; private set; } = null!;

    public Action<TestMember>? OnScanStep { get; set; }

    public TestMember Patient => Cluster.Members[0];

    public TestMember Donor => Cluster.Members[1];

    /// <summary>The key of a stored value, at a position among all values.</summary>
    public static byte[] ValueKey(TestMember member, int position)
    {
        using var store = member.Stores.Copy().Open(member.Node!.StorePath);
        using var scan = store.Scan("R"u8, "S"u8);
        for (var i = 0; i <= position; i++)
            scan.MoveNext().Should().BeTrue();
        return scan.Key.ToArray();
    }

    /// <summary>Damages the value of "key" with this number.</summary>
    public static void DamageValue(TestMember member, int key) =>
        member.Stores.Damage(member.Node!.StorePath, new SimulatedDamage(DamageKind.Block, ValueKey(member, key)));

    public static int Count(TestMember member, TraceKind kind) => member.Traced.Count(traced => traced.Kind == kind);

    public void Write(string prefix, int count)
    {
        var leader = Cluster.Leader();
        for (var i = 0; i < count; i++)
            Cluster.AwaitOk(leader, leader.Put($"{prefix}{i}", "value"));
    }

    /// <summary>
    /// Damages a value of the patient, and waits until a read has met it and the scrub has confirmed that.
    /// </summary>
    public void DamagePatient()
    {
        DamageValue(Patient, key: 7);
        Patient.KnownDamage.AskForPass();
        Cluster.Until(() => Patient.KnownDamage.IsConfirmed, "confirmed damage");
    }

    /// <summary>Lets the damaged patient expect the donor's store, which the donor sends without any check.</summary>
    public StoreFetch Ask(ulong history = 0)
    {
        DamagePatient();
        var fetch = new StoreFetch(Donor.Id, RepairCause.Damage, history);
        Patient.Node!.Expect(fetch);
        Donor.Call((node, id) => node.TryAsk(id, new NodeRequest.SendStore(Patient.Id, node.Status.Term)));
        return fetch;
    }

    public StoreFetch Fetch(ulong history = 0)
    {
        var fetch = Ask(history);
        Cluster.Until(() => fetch.Stage is FetchStage.Confirmed or FetchStage.Failed, "the end of the fetch");
        return fetch;
    }

    /// <summary>Restarts the patient with the received store, and returns the path of the old one.</summary>
    public string Install(StoreFetch repair)
    {
        repair.Problem.Should().BeEmpty();
        Patient.Kill();
        repair.TryInstall(Patient.Disk, Patient.Stores, Options, out var old).Should().BeTrue(repair.Problem);
        Patient.Start();
        Patient.IsAlive.Should().BeTrue(Patient.EndedBecause);
        return old;
    }
}
