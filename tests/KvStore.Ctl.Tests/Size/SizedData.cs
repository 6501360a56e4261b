using System.Text;
using Google.Protobuf;
using KvStore.Client;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>
/// The keys of a large store: 10 million for 30 GB, each with an old and a live version of 1,500 bytes. Every key and
/// value is computed from the key's number, so that output of any size can be checked without storing the data.
/// </summary>
internal sealed class SizedData
{
    public const string Prefix = "/size/";

    /// <summary>The prefix of the first tenth of the keys.</summary>
    public const string FirstTenth = Prefix + "0/";

    public const int TxnKeys = 500;

    private const int ValueBytes = 1500;
    private const int Writers = 4;

    /// <summary>
    /// Values are slices of these random bytes. The buffer is far larger than a compressor's window, so the values do
    /// not compress.
    /// </summary>
    private readonly byte[] _random = new byte[16 << 20];

    public SizedData(double gigabytes)
    {
        Tenth = (int)Math.Ceiling(gigabytes * 1e9 / (2 * ValueBytes) / 10);
        new Random(1).NextBytes(_random);
    }

    public int Keys => 10 * Tenth;

    public int Tenth { get; }

    public string KeyOf(int number) => $"{Prefix}{number / Tenth}/{number:d9}";

    public async Task FillAsync(KvClient client)
    {
        var options = new ParallelOptions { MaxDegreeOfParallelism = Writers };
        for (var version = 1; version <= 2; version++)
        {
            await Parallel.ForEachAsync(Enumerable.Range(0, Keys).Chunk(TxnKeys), options, async (numbers, ended) =>
            {
                var request = new TxnRequest { Success = { numbers.Select(number => PutOf(number, version)) } };
                await Until.TrueAsync(
                    () => TryAsync(client, request),
                    TimeSpan.FromMinutes(5),
                    cancellationToken: ended
                );
            });
        }
    }

    /// <summary>
    /// Checks that the output of `kvctl get` is exactly the first <c>keys</c> keys with their latest values.
    /// </summary>
    public void ExpectPairs(Stream output, int keys)
    {
        var read = new byte[Encoding.ASCII.GetByteCount(KeyOf(0)) + ValueBytes + 2];
        for (var number = 0; number < keys; number++)
        {
            output.ReadExactly(read);
            var key = KeyOf(number) + "\n";
            var isRight =
                Ascii.Equals(read.AsSpan(0, key.Length), key)
                && read.AsSpan(key.Length, ValueBytes).SequenceEqual(ValueOf(number, version: 2).Span);
            if (!isRight)
                Assert.Fail($"the output does not have the live value of {KeyOf(number)} in its place");
        }

        output.ReadByte().Should().Be(-1, "the output ends after {0} keys", keys);
    }

    /// <summary>Consumes the events that `watch` prints for both versions of the first tenth of the keys.</summary>
    public void SkipEvents(Stream output)
    {
        var read = new byte[$"PUT\n{KeyOf(0)}\n\n".Length + ValueBytes];
        for (var events = 0; events < 2 * Tenth; events++)
        {
            output.ReadExactly(read);
            if (!Ascii.Equals(read.AsSpan(0, 4 + FirstTenth.Length), "PUT\n" + FirstTenth))
                Assert.Fail($"event {events} is no put of the first tenth");
        }
    }

    private static async Task<bool> TryAsync(KvClient client, TxnRequest request)
    {
        try
        {
            await client.Kv.TxnAsync(request);
            return true;
        }
        catch (GrpcException refused) when (refused.IsTransient())
        {
            return false;
        }
    }

    private RequestOp PutOf(int number, int version) =>
        new()
        {
            RequestPut = new PutRequest
            {
                Key = ByteString.CopyFromUtf8(KeyOf(number)),
                Value = UnsafeByteOperations.UnsafeWrap(ValueOf(number, version)),
            },
        };

    private ReadOnlyMemory<byte> ValueOf(int number, int version) =>
        _random.AsMemory(
            (int)((((long)version * Keys) + number) * (ValueBytes + 1) % (_random.Length - ValueBytes)),
            ValueBytes
        );
}
