using System.Security.Cryptography;
using System.Text;
using KvStore.Client;
using KvStore.Grpc;
using KvStore.Grpc.Client;

namespace KvStore.Ctl;

/// <summary>
/// Checks TLS files before connecting, with Go's error texts. Otherwise the client would repeat the failing handshake
/// until its time limit.
/// </summary>
internal static class CertificateFiles
{
    /// <summary>
    /// Size limit for a TLS file. It is high, so that an executable given by mistake still gets etcdctl's error.
    /// </summary>
    private const int BytesMax = 64 << 20;

    /// <summary>Loads the files once for all connections of a command.</summary>
    public static TlsMaterialSource Load(TlsFiles files, bool defersRehearsal)
    {
        // Reading each file first gives an error that names it.
        foreach (var file in new[] { files.CertificateFile, files.KeyFile, files.CaFile }.OfType<string>())
            Read(file);
        try
        {
            var source = new TlsMaterialSource(files) { DefersRehearsal = defersRehearsal };
            source.Current();
            return source;
        }
        catch (Exception unusable) when (unusable is InvalidDataException or CryptographicException)
        {
            if (files.CaFile is { } authorities)
                MustBeAuthorities(authorities);
            throw Unusable(unusable.Message);
        }
    }

    /// <summary>The error for files that OpenSSL has refused only in a handshake. Null for any other cause.</summary>
    public static CtlException? RefusalOf(KvConfigurationException failed) =>
        failed.Failures.FirstOrDefault(static failure => failure.Cause == ConnectionCause.CertificateFiles) is { } files
            ? Unusable(files.Reason)
            : null;

    /// <summary>Checks that the file contains at least one certificate, and only valid ones.</summary>
    private static void MustBeAuthorities(string file)
    {
        try
        {
            if (PemCertificates.Parse(Read(file)).Count == 0)
                throw Unusable($"x509: no certificate in {file}");
        }
        catch (CryptographicException)
        {
            throw Unusable($"x509: malformed certificate in {file}");
        }
    }

    private static string Read(string file)
    {
        try
        {
            using var reader = new StreamReader(GivenFiles.OpenRead(file));
            var text = new StringBuilder();
            var block = new char[4096];
            while (text.Length <= BytesMax && reader.Read(block) is > 0 and var length)
                text.Append(block, 0, length);
            return text.Length <= BytesMax
                ? text.ToString()
                : throw Unusable($"read {file}: file too large for certificates or a key");
        }
        catch (Exception unusable) when (unusable is IOException or UnauthorizedAccessException)
        {
            if (Directory.Exists(file))
                throw Unusable($"read {file}: is a directory");
            var reason = unusable switch
            {
                FileNotFoundException or DirectoryNotFoundException => "no such file or directory",
                UnauthorizedAccessException => "permission denied",
                _ => unusable.Message,
            };
            throw Unusable($"open {file}: {reason}");
        }
    }

    private static CtlException Unusable(string text) => new(ExitCode.BadArguments, GoText.Of(text));
}
