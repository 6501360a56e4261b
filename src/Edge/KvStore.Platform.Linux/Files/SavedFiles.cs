namespace KvStore.Platform.Linux;

/// <summary>Reads a file as editors, mail and other tools deliver it.</summary>
public static class SavedFiles
{
    private const int TarMagicAt = 257;

    /// <summary>
    /// Reads a user's text file. It is UTF-8, unless a byte-order mark names another encoding. An invalid byte becomes
    /// U+FFFD.
    /// </summary>
    /// <exception cref="InvalidDataException">
    /// The file is too large, or packed. The message says so in words that follow the file's name.
    /// </exception>
    public static string ReadText(Stream file, int bytesMax)
    {
        using var reader = new StreamReader(new MemoryStream(ReadBytes(file, bytesMax)));
        return reader.ReadToEnd();
    }

    /// <inheritdoc cref="ReadText" path="/exception"/>
    internal static byte[] ReadBytes(Stream file, int bytesMax)
    {
        // Pipes and devices have no length, so their buffer gets the maximum size.
        var bytes = new byte[file.CanSeek && file.Length > 0 ? Math.Min(file.Length, bytesMax) + 1 : bytesMax + 1];
        var length = file.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false);
        if (length > bytesMax)
            throw new InvalidDataException(FormattableString.Invariant($"is larger than {bytesMax} bytes"));
        return PackingOf(bytes.AsSpan(0, length)) is { } packing
            ? throw new InvalidDataException(packing)
            : bytes[..length];
    }

    /// <summary>
    /// If the file is compressed, encrypted or otherwise wrapped by a known tool, says so and how to undo it, in words
    /// that follow the file's name in an error. Otherwise null.
    /// </summary>
    public static string? PackingOf(ReadOnlySpan<byte> head) =>
        head switch
        {
            [0x1F, 0x8B, ..] => "is compressed with gzip; unpack it with `gzip -dc`",
            [0x28, 0xB5, 0x2F, 0xFD, ..] or [0x50, 0x2A, 0x4D, 0x18, ..] =>
                "is compressed with zstd; unpack it with `zstd -dc`",
            [0xFD, 0x37, 0x7A, 0x58, 0x5A, 0, ..] => "is compressed with xz; unpack it with `xz -dc`",
            [0x04, 0x22, 0x4D, 0x18, ..] => "is compressed with lz4; unpack it with `lz4 -dc`",
            [0x37, 0x7A, 0xBC, 0xAF, ..] => "is compressed with 7-Zip; unpack it with `7z x`",
            [0x50, 0x4B, 3, 4, ..] => "is compressed in a zip file; unpack it with `unzip`",
            [0x42, 0x5A, 0x68, _, 0x31, 0x41, 0x59, 0x26, ..] => "is compressed with bzip2; unpack it with `bzip2 -dc`",
            { Length: > TarMagicAt }
                when head[TarMagicAt..] is [0x75, 0x73, 0x74, 0x61, 0x72, 0 or 0x20, 0x30 or 0x20, ..] =>
                "is a tar file; unpack it with `tar -xf`",
            _ when head.StartsWith("Salted__"u8) => "is encrypted with OpenSSL; decrypt it with `openssl enc -d`",
            _ when head.StartsWith("age-encryption.org/"u8) || head.StartsWith("-----BEGIN AGE "u8) =>
                "is encrypted with age; decrypt it with `age -d`",
            _ when head.StartsWith("-----BEGIN PGP MESSAGE"u8) => "is encrypted with PGP; decrypt it with `gpg -d`",
            _ when head.StartsWith("$ANSIBLE_VAULT;"u8) =>
                "is encrypted with Ansible Vault; decrypt it with `ansible-vault decrypt`",
            _ when head.StartsWith(@"{\rtf"u8) => "is in Rich Text Format; save it as plain text",
            _ when head.StartsWith("version https://git-lfs"u8) =>
                "is only a pointer of Git LFS; fetch the file with `git lfs pull`",
            _ => null,
        };
}
