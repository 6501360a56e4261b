using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using Google.Protobuf;
using KvStore.Grpc.Client;
using KvStore.Primitives;

namespace KvStore.Load;

/// <summary>The keys of a load: a prefix and a number with leading zeros. All keys have the same length.</summary>
internal sealed record KeySpace
{
    public string Prefix { get; init; } = "";

    /// <summary>
    /// The length of a key without the prefix. If it is too short for the numbers, the keys are longer.
    /// </summary>
    public int KeyBytes { get; init; } = 16;

    public long Count { get; init; } = 10_000;

    public int ValueBytes { get; init; } = 256;

    public int Digits => Math.Max(KeyBytes, Count.ToString(CultureInfo.InvariantCulture).Length);

    public ByteString Key(long number) =>
        ByteString.CopyFromUtf8(
            Prefix + number.ToString("d" + Digits.ToString(CultureInfo.InvariantCulture), CultureInfo.InvariantCulture)
        );

    /// <summary>The end of the range of all keys with the prefix, which must not be empty.</summary>
    public ByteString End => EndOf(Prefix);

    /// <summary>The end of the range of all keys with a prefix.</summary>
    public static ByteString EndOf(string prefix) => RangeEnds.OfPrefix(ByteString.CopyFromUtf8(prefix).Span);

    /// <summary>A random value, so that compression does not improve the results.</summary>
    public ByteString Value(Prng random)
    {
        var bytes = new byte[ValueBytes];
        // Prng.Fill draws a number for each byte, which takes seconds for many clients with large values.
        var words = MemoryMarshal.Cast<byte, ulong>(bytes.AsSpan());
        foreach (ref var word in words)
            word = random.NextUInt64();
        random.Fill(bytes.AsSpan(words.Length * sizeof(ulong)));
        return UnsafeByteOperations.UnsafeWrap(bytes);
    }

    /// <summary>Writes a key's number into an encoded request.</summary>
    internal static void Write(long number, Span<byte> digits)
    {
        for (var at = digits.Length - 1; at >= 0; at--)
        {
            digits[at] = (byte)('0' + number % 10);
            number /= 10;
        }
    }
}

/// <summary>Chooses the next key: at random, or in order over all clients.</summary>
internal sealed class KeySequence(KeySpace keys, bool isSequential)
{
    private long _next = -1;

    public long Next(Prng random) =>
        isSequential ? Interlocked.Increment(ref _next) % keys.Count : (long)random.Below((ulong)keys.Count);
}

/// <summary>
/// An encoded request in which only the number of the key changes, so that creating requests uses little processor
/// time.
/// </summary>
internal sealed class RequestTemplate
{
    private readonly int _digits;
    private readonly byte[] _encoded;
    private readonly List<int> _digitsAt = [];

    public RequestTemplate(KeySpace keys, Func<ByteString, IMessage> make)
    {
        _digits = keys.Digits;
        // No real key looks like this, so searching the encoded message for it finds exactly the key's positions.
        var placeholder = ByteString.CopyFromUtf8(keys.Prefix + new string('?', keys.Digits));
        _encoded = make(placeholder).ToByteArray();
        for (var at = 0; ; )
        {
            var next = _encoded.AsSpan(at).IndexOf(placeholder.Span);
            if (next < 0)
                break;
            _digitsAt.Add(at + next + Encoding.UTF8.GetByteCount(keys.Prefix));
            at += next + placeholder.Length;
        }

        Check.That(_digitsAt.Count > 0, "a request of a load contains a key");
    }

    /// <summary>
    /// The request for a key. Each call returns the same array, so a template belongs to one client, which sends one
    /// request at a time.
    /// </summary>
    public byte[] Encode(long number)
    {
        foreach (var at in _digitsAt)
            KeySpace.Write(number, _encoded.AsSpan(at, _digits));
        return _encoded;
    }
}
