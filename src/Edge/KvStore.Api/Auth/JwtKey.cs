using System.Collections.Concurrent;
using System.Security.Cryptography;
using KvStore.Grpc;

namespace KvStore.Api;

/// <summary>
/// The key of signed tokens and its signing method: EdDSA, or RS, PS, ES and HS with 256, 384 or 512 bits. Thread-safe.
/// .NET's algorithm objects can be used by one thread at a time, so each use borrows one from a pool.
/// </summary>
public sealed class JwtKey : IDisposable
{
    private readonly byte[]? _secret;
    private readonly Func<AsymmetricAlgorithm>? _make;
    private readonly ConcurrentBag<AsymmetricAlgorithm> _spare = [];
    private readonly HashAlgorithmName _hash;
    private readonly RSASignaturePadding _padding = RSASignaturePadding.Pkcs1;

    private JwtKey(string method, bool canSign, byte[]? secret, Func<AsymmetricAlgorithm>? make)
    {
        Method = method;
        CanSign = canSign;
        _secret = secret;
        _make = make;
        _hash = method[2..] switch
        {
            "256" => HashAlgorithmName.SHA256,
            "384" => HashAlgorithmName.SHA384,
            _ => HashAlgorithmName.SHA512,
        };
        if (method.StartsWith("PS", StringComparison.Ordinal))
            _padding = RSASignaturePadding.Pss;
    }

    /// <summary>The name of the method in the token's header.</summary>
    public string Method { get; }

    /// <summary>False if only the public key is known.</summary>
    public bool CanSign { get; }

    /// <summary>
    /// Throws <see cref="CryptographicException"/> or <see cref="ArgumentException"/> if the key is invalid; the
    /// message says why.
    /// </summary>
    /// <param name="method">RS256, PS384, ES512, HS256, EdDSA and so on.</param>
    /// <param name="publicKey">PEM of the public key or of its certificate; null if not given.</param>
    /// <param name="privateKey">PEM of the private key, or the secret itself for HS; null if not given.</param>
    public static JwtKey Load(string method, byte[]? publicKey, byte[]? privateKey)
    {
        if (method == "EdDSA")
            return Load(method, publicKey, privateKey, static () => new Ed25519(), static key => key.PublicKey);
        if (method.Length != 5 || method[2..] is not ("256" or "384" or "512"))
            throw new ArgumentException("auth: invalid auth signature method");
        switch (method[..2])
        {
            case "HS":
                return privateKey is { Length: > 0 }
                    ? new JwtKey(method, canSign: true, privateKey, make: null)
                    : throw new ArgumentException("auth: missing key data");
            case "RS" or "PS":
                return Load(
                    method,
                    publicKey,
                    privateKey,
                    static () => RSA.Create(),
                    static key => key.ExportSubjectPublicKeyInfo()
                );
            case "ES":
                var loaded = Load(
                    method,
                    publicKey,
                    privateKey,
                    static () => ECDsa.Create(),
                    static key => key.ExportSubjectPublicKeyInfo()
                );
                loaded.CheckCurve();
                return loaded;
            default:
                throw new ArgumentException("auth: invalid auth signature method");
        }
    }

    public byte[] Sign(byte[] data)
    {
        if (_secret is not null)
            return Mac(data);
        var algorithm = Take();
        var signature = algorithm switch
        {
            RSA rsa => rsa.SignData(data, _hash, _padding),
            ECDsa elliptic => elliptic.SignData(data, _hash),
            _ => ((Ed25519)algorithm).SignData(data),
        };
        _spare.Add(algorithm);
        return signature;
    }

    public bool Verifies(byte[] data, byte[] signature)
    {
        if (_secret is not null)
            return CryptographicOperations.FixedTimeEquals(Mac(data), signature);
        var algorithm = Take();
        var verified = algorithm switch
        {
            RSA rsa => rsa.VerifyData(data, signature, _hash, _padding),
            ECDsa elliptic => elliptic.VerifyData(data, signature, _hash),
            _ => ((Ed25519)algorithm).VerifyData(data, signature),
        };
        _spare.Add(algorithm);
        return verified;
    }

    public void Dispose()
    {
        while (_spare.TryTake(out var algorithm))
            algorithm.Dispose();
    }

    private static JwtKey Load<T>(
        string method,
        byte[]? publicKey,
        byte[]? privateKey,
        Func<T> create,
        Func<T, byte[]> exportPublic
    )
        where T : AsymmetricAlgorithm
    {
        var hasPrivateKey = privateKey is { Length: > 0 };
        var pem = hasPrivateKey ? privateKey : publicKey;
        var other = hasPrivateKey ? publicKey : null;
        if (pem is not { Length: > 0 })
            throw new ArgumentException("auth: missing key data");
        var text = KeyText(pem);
        T Make()
        {
            var algorithm = create();
            algorithm.ImportFromPem(text);
            return algorithm;
        }

        using var first = Make();
        if (other is { Length: > 0 })
        {
            using var second = create();
            second.ImportFromPem(KeyText(other));
            if (!exportPublic(first).AsSpan().SequenceEqual(exportPublic(second)))
                throw new ArgumentException("auth: sign and verify keys don't match");
        }

        return new JwtKey(method, canSign: hasPrivateKey, secret: null, Make);
    }

    /// <summary>
    /// The key's PEM text. As in etcd, a file with only certificates yields the first certificate's key.
    /// </summary>
    private static string KeyText(byte[] pem)
    {
        using var reader = new StreamReader(new MemoryStream(pem));
        var text = reader.ReadToEnd();
        return
            !text.Contains(" KEY-----", StringComparison.Ordinal)
            && PemCertificates.Parse(text) is [var certificate, ..]
            ? PemEncoding.WriteString("PUBLIC KEY", certificate.PublicKey.ExportSubjectPublicKeyInfo())
            : text;
    }

    /// <summary>Each ES method has its own curve (RFC 7518, 3.4).</summary>
    private void CheckCurve()
    {
        var algorithm = Take();
        var bits =
            Method == "ES512" ? 521 : int.Parse(Method.AsSpan(2), System.Globalization.CultureInfo.InvariantCulture);
        if (algorithm.KeySize != bits)
            throw new ArgumentException($"auth: {Method} needs a key of {bits} bits");
        _spare.Add(algorithm);
    }

    private byte[] Mac(byte[] data) =>
        Method switch
        {
            "HS256" => HMACSHA256.HashData(_secret!, data),
            "HS384" => HMACSHA384.HashData(_secret!, data),
            _ => HMACSHA512.HashData(_secret!, data),
        };

    private AsymmetricAlgorithm Take() => _spare.TryTake(out var algorithm) ? algorithm : _make!();
}
