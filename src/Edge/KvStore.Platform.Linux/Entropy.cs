using System.Buffers.Binary;
using System.Security.Cryptography;

namespace KvStore.Platform.Linux;

public static class Entropy
{
    public static ulong NextSeed()
    {
        Span<byte> bytes = stackalloc byte[sizeof(ulong)];
        RandomNumberGenerator.Fill(bytes);
        return BinaryPrimitives.ReadUInt64LittleEndian(bytes);
    }
}
