using System.Text;
using KvStore.Primitives;

namespace KvStore.Testing;

/// <summary>
/// Generates random URLs from valid and malformed parts, like those from typos, unset variables or hostile input. Some
/// are valid. Never dial these URLs: they can name any host.
/// </summary>
public static class OddUrls
{
    private static readonly string[] _schemes =
    [
        "http",
        "https",
        "HTTP",
        "Https",
        "unix",
        "unixs",
        "ftp",
        "",
        "1http",
        "ht tp",
        "http:",
    ];
    private static readonly string[] _separators = ["://", "://", "://", "://", ":", ":/", ":///", "//", ""];
    private static readonly string[] _users =
    [
        "",
        "",
        "",
        "",
        "",
        "user@",
        "user:secret@",
        "@",
        "us er@",
        "a@b@",
        "é@",
    ];

    private static readonly string[] _hosts =
    [
        "",
        "a",
        "etcd-1",
        "etcd_1",
        "etcd-1.svc.cluster.local",
        "etcd-3..svc",
        ".",
        "..",
        ".a",
        "a.",
        "a,b",
        "a b",
        "-a",
        "a-",
        "*",
        "$IP",
        "<IP>",
        "a%b",
        "a%41",
        "%C3%A4",
        "127.0.0.1",
        "0.0.0.0",
        "1",
        "1.2.3",
        "1.2.3.999",
        "0x7f.1",
        "127.0.0.01",
        "::1",
        "[::1]",
        "[::]",
        "[",
        "]",
        "[]",
        "[::1",
        "::1]",
        "[a]",
        "[127.0.0.1]",
        "[fe80::1%25eth0]",
        "[fe80::1%eth0]",
        "[::1%25]",
        "[::ffff:10.0.0.1]",
        "exämple",
        "例え",
        "☃",
        "\u200b",
        "a\u00a0b",
        "\ud800",
        "a\0b",
        "a\tb",
        "a\nb",
        "\x7f",
        "\\",
        "\"a\"",
        "%",
        "%2",
        "%zz",
    ];

    private static readonly string[] _ports =
    [
        ":2380",
        ":2380",
        ":2380",
        "",
        ":",
        ":0",
        ":1",
        ":65535",
        ":65536",
        ":-1",
        ":+1",
        ":x",
        ":2380x",
        ":02380",
        ": 2380",
        ":2380:2380",
        ":99999999999999999999",
        ":２３８０",
    ];
    private static readonly string[] _ends =
    [
        "",
        "",
        "",
        "",
        "",
        "/",
        "//",
        "/path",
        "/%zz",
        "?x=1",
        "#x",
        "#%zz",
        " ",
        "\n",
        ",",
        ",http://b:2380",
        "/../..",
        "\\",
    ];

    public static string Next(Prng chance)
    {
        var url =
            Pick(chance, _schemes)
            + Pick(chance, _separators)
            + Pick(chance, _users)
            + Host(chance)
            + Pick(chance, _ports)
            + Pick(chance, _ends);
        if (!chance.Chance(1, 8))
            return url;
        // Insert a random character at a random position.
        var at = chance.Below(url.Length + 1);
        return url[..at] + (char)chance.Below(chance.Chance(1, 2) ? 0x80 : 0x10000) + url[at..];
    }

    private static string Host(Prng chance)
    {
        if (!chance.Chance(1, 10))
            return Pick(chance, _hosts);
        // Build a long host name: near the length limits of labels, names and paths, or far beyond them.
        var host = new StringBuilder();
        for (var labels = chance.Below(6); labels >= 0; labels--)
            host.Append('a', chance.Chance(1, 20) ? chance.Below(10_000) : 60 + chance.Below(6))
                .Append(labels > 0 ? "." : "");
        return host.ToString();
    }

    private static string Pick(Prng chance, string[] parts) => parts[chance.Below(parts.Length)];
}
