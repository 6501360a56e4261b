using System.Text;

namespace KvStore.Grpc;

/// <summary>
/// Decodes header values as UTF-8; false if invalid. The server passes them on with one character per byte (Latin-1),
/// so invalid UTF-8 neither breaks the connection nor is altered (Ada Logics' 2022 audit of etcd:
/// `client-api-version`).
/// </summary>
internal static class MetadataText
{
    private static readonly UTF8Encoding _strictUtf8 = new(
        encoderShouldEmitUTF8Identifier: false,
        throwOnInvalidBytes: true
    );

    public static bool TryDecode(string latin1, out string text)
    {
        text = latin1;
        if (Ascii.IsValid(latin1))
            return true;
        var bytes = new byte[latin1.Length];
        for (var i = 0; i < latin1.Length; i++)
        {
            if (latin1[i] > 0xFF)
                return true; // already decoded
            bytes[i] = (byte)latin1[i];
        }

        if (!System.Text.Unicode.Utf8.IsValid(bytes))
            return false;
        text = _strictUtf8.GetString(bytes);
        return true;
    }
}
