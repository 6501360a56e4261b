using KvStore.Primitives;

namespace KvStore.Faults;

/// <summary>A call whose end the checker has not read yet.</summary>
/// <param name="Asked">The entry with the call's request.</param>
/// <param name="Request">The call's ID in RevisionHistory.</param>
/// <param name="HeardBefore">The latest revision that any client had heard of when the call began.</param>
/// <param name="HeardIn">The entry that told of that revision.</param>
internal sealed record OpenCall(Entry Asked, RequestId Request, Revision HeardBefore, Entry? HeardIn);
