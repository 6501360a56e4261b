using System.Formats.Asn1;
using System.Security.Cryptography;

namespace KvStore.Grpc.Tests;

/// <summary>
/// A key that signs with any requested algorithm, including insecure algorithms. All tests share the keys.
/// </summary>
internal sealed class TestKey
{
    private static readonly Dictionary<string, TestKey> _known = [];

    private static readonly Dictionary<string, (string Oid, string HashOid, HashAlgorithmName Hash)> _algorithms = new()
    {
        ["ec-sha1"] = ("1.2.840.10045.4.1", "", HashAlgorithmName.SHA1),
        ["ec-sha256"] = ("1.2.840.10045.4.3.2", "", HashAlgorithmName.SHA256),
        ["ec-sha384"] = ("1.2.840.10045.4.3.3", "", HashAlgorithmName.SHA384),
        ["ec-sha512"] = ("1.2.840.10045.4.3.4", "", HashAlgorithmName.SHA512),
        ["rsa-md5"] = ("1.2.840.113549.1.1.4", "", HashAlgorithmName.MD5),
        ["rsa-sha1"] = ("1.2.840.113549.1.1.5", "", HashAlgorithmName.SHA1),
        ["rsa-sha256"] = ("1.2.840.113549.1.1.11", "", HashAlgorithmName.SHA256),
        ["rsa-sha384"] = ("1.2.840.113549.1.1.12", "", HashAlgorithmName.SHA384),
        ["rsa-sha512"] = ("1.2.840.113549.1.1.13", "", HashAlgorithmName.SHA512),
        ["rsa-pss1"] = ("1.2.840.113549.1.1.10", "1.3.14.3.2.26", HashAlgorithmName.SHA1),
        ["rsa-pss256"] = ("1.2.840.113549.1.1.10", "2.16.840.1.101.3.4.2.1", HashAlgorithmName.SHA256),
        ["rsa-pss512"] = ("1.2.840.113549.1.1.10", "2.16.840.1.101.3.4.2.3", HashAlgorithmName.SHA512),
    };

    private readonly AsymmetricAlgorithm _key;

    private TestKey(AsymmetricAlgorithm key)
    {
        _key = key;
        PublicKeyInfo = key.ExportSubjectPublicKeyInfo();
    }

    public byte[] PublicKeyInfo { get; }

    public string PrivateKeyPem => _key.ExportPkcs8PrivateKeyPem();

    /// <summary>
    /// Returns the cached key with this name. A name is a key type with an optional number, such as "p256-1".
    /// </summary>
    public static TestKey Of(string name)
    {
        lock (_known)
            return _known.TryGetValue(name, out var known)
                ? known
                : _known[name] = new TestKey(Make(name.Split('-')[0]));
    }

    /// <summary>Returns the DER AlgorithmIdentifier of a signature with this key and the given hash.</summary>
    public byte[] Algorithm(string hash)
    {
        var (oid, hashOid, name) = _algorithms[Kind + hash];
        var writer = new AsnWriter(AsnEncodingRules.DER);
        using (writer.PushSequence())
        {
            writer.WriteObjectIdentifier(oid);
            if (hashOid.Length > 0)
                WritePss(writer, hashOid, name);
            else if (_key is RSA)
                writer.WriteNull();
        }

        return writer.Encode();
    }

    public byte[] Sign(byte[] data, string hash) =>
        _key switch
        {
            RSA rsa => rsa.SignData(
                data,
                _algorithms[Kind + hash].Hash,
                hash.StartsWith("pss", StringComparison.Ordinal) ? RSASignaturePadding.Pss : RSASignaturePadding.Pkcs1
            ),
            ECDsa ec => ec.SignData(data, _algorithms[Kind + hash].Hash, DSASignatureFormat.Rfc3279DerSequence),
            _ => throw new InvalidOperationException("a key that does not sign"),
        };

    private string Kind => _key is RSA ? "rsa-" : "ec-";

    private static void WritePss(AsnWriter writer, string hashOid, HashAlgorithmName hash)
    {
        using (writer.PushSequence())
        {
            using (writer.PushSequence(new Asn1Tag(TagClass.ContextSpecific, 0)))
                WriteHash(writer, hashOid);
            using (writer.PushSequence(new Asn1Tag(TagClass.ContextSpecific, 1)))
            using (writer.PushSequence())
            {
                writer.WriteObjectIdentifier("1.2.840.113549.1.1.8");
                WriteHash(writer, hashOid);
            }

            using (writer.PushSequence(new Asn1Tag(TagClass.ContextSpecific, 2)))
                writer.WriteInteger(CryptographicOperations.HashData(hash, []).Length);
        }
    }

    private static void WriteHash(AsnWriter writer, string oid)
    {
        using (writer.PushSequence())
        {
            writer.WriteObjectIdentifier(oid);
            writer.WriteNull();
        }
    }

    private static AsymmetricAlgorithm Make(string kind) =>
        kind switch
        {
            "p256" => ECDsa.Create(ECCurve.NamedCurves.nistP256),
            "p384" => ECDsa.Create(ECCurve.NamedCurves.nistP384),
            "p521" => ECDsa.Create(ECCurve.NamedCurves.nistP521),
            "brainpool" => ECDsa.Create(ECCurve.NamedCurves.brainpoolP256r1),
            "rsa1024" => RSA.Create(1024),
            "rsa2048" => RSA.Create(2048),
            _ => throw new ArgumentOutOfRangeException(nameof(kind), kind, "not a kind of key"),
        };
}
