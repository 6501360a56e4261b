using System.Globalization;
using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// The environment variables that configure the runs with random requests (docs/internals/testing/differential.md).
/// </summary>
internal static class Asked
{
    public static ulong Seed => (ulong)Number("KVSTORE_SEED", 1);

    /// <summary>
    /// The program to compare with etcd. Use a second etcd to see whether the comparison itself causes a difference.
    /// </summary>
    public static string Program => Environment.GetEnvironmentVariable("KVSTORE_TWIN") ?? Checkout.Server;

    /// <summary>
    /// The number of requests to send: KVSTORE_DIFFERENTIAL if set, or else <paramref name="otherwise"/>.
    /// </summary>
    public static int Requests(int otherwise) => Number("KVSTORE_DIFFERENTIAL", otherwise);

    public static int Number(string variable, int otherwise) =>
        int.Parse(
            Environment.GetEnvironmentVariable(variable) ?? otherwise.ToString(CultureInfo.InvariantCulture),
            CultureInfo.InvariantCulture
        );
}
