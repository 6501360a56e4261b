using System.Runtime.InteropServices;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// Names a stored <c>mvccpb.KeyValue</c>. Packed, because a large deletion holds an address for each of its keys.
/// </summary>
/// <param name="Revision">The change that wrote the pair.</param>
/// <param name="Bytes">The pair's length, so that a reader can bound its memory before it reads.</param>
[StructLayout(LayoutKind.Sequential, Pack = sizeof(int))]
public readonly record struct PairAddress(ItemRevision Revision, int Bytes);
