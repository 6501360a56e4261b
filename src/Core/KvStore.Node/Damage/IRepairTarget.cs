using KvStore.Platform;

namespace KvStore.Node;

/// <summary>A process that can receive a store for a repair. Any thread.</summary>
public interface IRepairTarget : IPeerInbox
{
    /// <summary>Ask the donor once the fetch is expected. If it cannot begin, it fails instead.</summary>
    void Expect(StoreFetch fetch);
}
