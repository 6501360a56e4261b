using System.Security.Cryptography;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Keys whose values a member must read from disk, because they are not in its memory. Each value is large enough to
/// fill a RocksDB block of its own.
/// </summary>
internal static class ColdKeys
{
    public static string Name(int number) => FormattableString.Invariant($"cold/{number:d4}");

    /// <summary>
    /// Writes the keys through the first channel, and makes every member flush them from memory to its files.
    /// </summary>
    public static async Task WriteAsync(int count, params GrpcChannel[] members)
    {
        await Task.WhenAll(
            Enumerable
                .Range(0, count)
                .Select(i =>
                    members[0].PutAsync(Name(i), Convert.ToBase64String(RandomNumberGenerator.GetBytes(24_000)))
                )
        );
        foreach (var member in members)
        {
            await member.GetAsync("absent");
            await member.UnaryAsync(GrpcPaths.Defragment, new DefragmentRequest(), DefragmentResponse.Parser);
        }
    }
}
