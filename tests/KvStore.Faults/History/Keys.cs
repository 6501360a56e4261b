using System.Buffers.Text;
using Google.Protobuf;

namespace KvStore.Faults;

/// <summary>The keys and values of the workload. The checker knows by a key's prefix who may change it.</summary>
internal static class Keys
{
    /// <summary>All clients put, swap and delete these keys.</summary>
    public const string Shared = "shared/";

    /// <summary>Keys with this prefix have a lease, and are deleted only when the lease ends.</summary>
    public const string Leased = "leased/";

    /// <summary>
    /// These keys are put with a time to live of <see cref="ExpirySeconds"/>, and nobody deletes them.
    /// </summary>
    public const string Expiring = "expiring/";

    public const int ExpirySeconds = 2;

    /// <summary>
    /// The prefix of the keys that hold or wait for a lock. The client libraries and the server write these keys with
    /// calls that the history does not record.
    /// </summary>
    public const string Locks = "locks/";

    public static string OfLease(long lease) => $"{Leased}{lease:x}/";

    /// <summary>The end of the range of a prefix that ends with a slash.</summary>
    public static string EndOf(string prefix) => prefix[..^1] + '0';

    public static bool Has(string key, string prefix) => key.StartsWith(prefix, StringComparison.Ordinal);

    /// <summary>Builds a unique value, which begins with the number of the call that writes it.</summary>
    public static ByteString ValueOf(long call, int paddingBytes) =>
        ByteString.CopyFromUtf8(call + new string('.', paddingBytes));

    /// <summary>The call that has written a value; zero if it names none.</summary>
    public static long WriterOf(ByteString value) => Utf8Parser.TryParse(value.Span, out long call, out _) ? call : 0;
}
