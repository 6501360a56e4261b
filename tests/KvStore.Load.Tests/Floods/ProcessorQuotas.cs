using KvStore.Testing;

namespace KvStore.Load.Tests;

/// <summary>Gives each member of a cluster its own quota of processor time. Dispose the cluster first.</summary>
internal sealed class ProcessorQuotas(double processors) : IDisposable
{
    private readonly List<ControlGroup> _groups = [];

    public long ThrottledPeriods => _groups.Sum(static group => group.ThrottledPeriods);

    public ServerProcess Confine(ServerProcess member)
    {
        _groups.Add(ControlGroup.WithProcessors(processors));
        return _groups[^1].Hold(member);
    }

    public void Change(double newProcessors) => _groups.ForEach(group => group.SetProcessors(newProcessors));

    public void Dispose() => _groups.ForEach(static group => group.Dispose());
}
