using System.Buffers.Binary;
using Google.Protobuf;
using KvStore.Load;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Benchmarks;

/// <summary>
/// The request bodies of numbered puts. A value begins with the number of its put, and the rest is random, so that it
/// does not compress. Thread-safe.
/// </summary>
internal sealed class PutBodies
{
    public const int ValueBytesMin = sizeof(long);

    /// <summary>Values are cut from this many random bytes: far more than a store compresses at once.</summary>
    private const int RandomBytes = 4 * 1024 * 1024;

    private readonly byte[] _template;
    private readonly byte[] _random;
    private readonly int _digitsAt;
    private readonly int _digits;
    private long _numbered;

    public PutBodies(KeySpace keys)
    {
        Keys = keys;
        var key = keys.Key(0);
        var put = new PutRequest { Key = key, Value = ByteString.CopyFrom(new byte[keys.ValueBytes]) };
        _template = Http2Wire.Message(put.ToByteArray());
        _digits = keys.Digits;
        _digitsAt = _template.AsSpan().IndexOf(key.Span) + key.Length - _digits;
        _random = new byte[RandomBytes + keys.ValueBytes];
        new Prng(1).Fill(_random);
    }

    public KeySpace Keys { get; }

    /// <summary>
    /// True: each put has a random key. False: the puts go round the keys, so a compaction deletes only the oldest
    /// values, which is the easiest case for a store.
    /// </summary>
    public bool IsScattered { get; init; }

    public static long NumberOf(ReadOnlySpan<byte> value) => BinaryPrimitives.ReadInt64LittleEndian(value);

    /// <summary>A buffer for <see cref="Write"/>.</summary>
    public byte[] CreateBody() => [.. _template];

    public long NextNumber() => Interlocked.Increment(ref _numbered) - 1;

    /// <summary>Turns a body into that of the put with this number.</summary>
    public void Write(long number, Span<byte> body)
    {
        var key = IsScattered ? (long)new Prng((ulong)number).Below((ulong)Keys.Count) : number % Keys.Count;
        KeySpace.Write(key, body.Slice(_digitsAt, _digits));
        var value = body[^Keys.ValueBytes..];
        _random.AsSpan((int)(number * value.Length % RandomBytes), value.Length).CopyTo(value);
        BinaryPrimitives.WriteInt64LittleEndian(value, number);
    }
}
