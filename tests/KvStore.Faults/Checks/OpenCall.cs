using KvStore.Primitives;

namespace KvStore.Faults;

/// <summary>A call whose end the checker has not read yet.</summary>
/// <param name="Asked">Its first entry.</param>
/// <param name="Request">Its ID in the simulator's check of the order.</param>
/// <param name="HeardBefore">The latest revision that any client had heard of when the call began.</param>
/// <param name="HeardIn">The entry that told of that revision.</param>
internal sealed record OpenCall(Entry Asked, RequestId Request, Revision HeardBefore, Entry? HeardIn);
