using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Protocol;
using KvStore.Protocol.Settings;

namespace KvStore.StateMachine;

/// <summary>Applies changes of the cluster's settings. The proposer has compared a quota with use and disks.</summary>
internal sealed class SettingApplier(MvccWriter writer, IOrderedStore store)
{
    public SettingTable Table { get; private set; } = SettingTable.Load(store);

    public EtcdError? Apply(ReadOnlySpan<byte> encoded)
    {
        if (!SettingChangeRequest.Parser.TryParse(encoded, out var request))
            return EtcdErrors.MalformedRequest;
        if (SettingRules.Check(request) is { } refused)
            return refused;
        var changed = Table.After(request);
        if (changed == Table)
            return null;
        changed.Save(writer.Batch);
        Table = changed;
        return null;
    }
}
