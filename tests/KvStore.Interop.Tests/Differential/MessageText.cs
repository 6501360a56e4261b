using System.Security.Cryptography;
using Google.Protobuf;

namespace KvStore.Interop.Tests;

/// <summary>
/// Formats a message as text for comparison. A long message becomes its hash, because a value of a megabyte can appear
/// in hundreds of answers.
/// </summary>
internal static class MessageText
{
    private const int ShownBytesMax = 50_000;

    public static string Of(IMessage message) =>
        message.CalculateSize() is > ShownBytesMax and var size
            ? $"{message.Descriptor.Name} of {size} bytes with the sum {Convert.ToHexString(SHA256.HashData(message.ToByteArray()))}"
            : message.ToString()!;
}
