using System.Security.Cryptography;
using Google.Protobuf;

namespace KvStore.Interop.Tests;

/// <summary>
/// A message as text that is equal where the message is: of a long one its sum, since one value of a megabyte is in
/// hundreds of answers.
/// </summary>
internal static class MessageText
{
    private const int ShownBytesMax = 50_000;

    public static string Of(IMessage message) =>
        message.CalculateSize() is > ShownBytesMax and var size
            ? $"{message.Descriptor.Name} of {size} bytes with the sum {Convert.ToHexString(SHA256.HashData(message.ToByteArray()))}"
            : message.ToString()!;
}
