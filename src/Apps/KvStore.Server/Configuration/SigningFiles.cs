using KvStore.Api;
using KvStore.Grpc;

namespace KvStore.Server;

/// <summary>The files with the keys for JWTs, from --auth-token. Empty: not set.</summary>
internal sealed record SigningFiles(string Method, string PublicKey, string PrivateKey)
{
    /// <exception cref="ArgumentException">The files do not contain a key for the method.</exception>
    /// <exception cref="System.Security.Cryptography.CryptographicException">
    /// A file does not contain a valid key.
    /// </exception>
    /// <exception cref="IOException">A file cannot be read.</exception>
    public JwtKey Load() => JwtKey.Load(Method, Read(PublicKey), Read(PrivateKey));

    /// <summary>
    /// A hash of the files' content. Modification times are not enough: a mounted secret may change without them.
    /// </summary>
    public string Fingerprint() => $"{Of(PublicKey)} {Of(PrivateKey)}";

    private static byte[]? Read(string file) => file.Length > 0 ? GivenFiles.ReadAllBytes(file) : null;

    private static string Of(string file) =>
        file.Length > 0
            ? Convert.ToHexString(System.Security.Cryptography.SHA256.HashData(GivenFiles.ReadAllBytes(file)))
            : "";
}
