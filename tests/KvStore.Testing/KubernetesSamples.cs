using System.Text;
using KvStore.Primitives;

namespace KvStore.Testing;

/// <summary>
/// Values as Kubernetes' API server stores them, with the numbers of fields from its <c>generated.proto</c> files.
/// </summary>
public static class KubernetesSamples
{
    public const string Password = "correct-horse-battery";

    public static readonly string PasswordBase64 = Convert.ToBase64String(Utf8(Password));

    public static byte[] Utf8(string text) => Encoding.UTF8.GetBytes(text);

    public static byte[] Varint(long value)
    {
        var bytes = new byte[Wire.VarintBytesMax];
        return bytes[..Wire.WriteVarint(bytes, (ulong)value)];
    }

    public static byte[] Field(int number, long value) => [.. Varint(number << 3), .. Varint(value)];

    public static byte[] Field(int number, string text) => Field(number, Utf8(text));

    public static byte[] Field(int number, params byte[][] parts) =>
        [
            .. Varint((number << 3) | 2),
            .. Varint(parts.Sum(static part => part.Length)),
            .. parts.SelectMany(static part => part),
        ];

    public static byte[] Entry(int number, string key, string value) => Field(number, Field(1, key), Field(2, value));

    public static byte[] Stored(string version, string kind, params byte[][] fields) =>
        [
            .. "k8s\0"u8,
            .. Field(1, Field(1, version), Field(2, kind)),
            .. Field(2, fields),
            .. Field(3, ""),
            .. Field(4, ""),
        ];

    public static byte[] Metadata(string name, params byte[][] more) =>
        Field(1, [Field(1, name), Field(2, ""), Field(3, "shop"), Field(7, 0), .. more]);

    public static byte[] ConfigMap(string key, string value) =>
        Stored("v1", "ConfigMap", Metadata("settings"), Entry(2, key, value));

    public static byte[] Secret(string password = Password) =>
        Stored(
            "v1",
            "Secret",
            Metadata(
                "token",
                Entry(
                    12,
                    "kubectl.kubernetes.io/last-applied-configuration",
                    $$$"""{"stringData":{"password":"{{{password}}}"}}"""
                ),
                Entry(12, "team", "blue")
            ),
            Entry(2, "password", password),
            Field(3, "Opaque")
        );

    public static byte[] JsonSecret() =>
        Utf8(
            $$$"""{"kind":"Secret","apiVersion":"v1","metadata":{"name":"token"},"data":{"password":"{{{PasswordBase64}}}"}}"""
        );

    public static byte[] Pod(string image = "web:1", string manager = "kubectl") =>
        Stored(
            "v1",
            "Pod",
            Metadata(
                "web",
                Field(8, Field(1, 1_700_000_000), Field(2, 0)),
                Field(17, Field(1, manager), Field(7, Field(1, """{"f:spec":{}}""")))
            ),
            Field(
                2,
                Field(1, Field(1, "data"), Field(2, Field(2, Field(1, ""), Field(2, Field(1, "1Gi"))))),
                Field(
                    2,
                    Field(1, "web"),
                    Field(2, image),
                    Field(4, "--port"),
                    Field(4, "80"),
                    Field(8, Field(1, Field(1, "cpu"), Field(2, Field(1, "250m")))),
                    Field(10, Field(1, Field(2, Field(2, Field(1, 1), Field(2, 0), Field(3, "http"))))),
                    Field(11, Field(1, Field(3, Field(1, Field(1, 0), Field(2, 8080), Field(3, ""))))),
                    Field(16, 0)
                ),
                Field(4, 0)
            ),
            Field(3, Field(2, Field(1, "Ready"), Field(2, "True"), Field(3), Field(4, Field(1, 0), Field(2, 0))))
        );
}
