namespace KvStore.Grpc;

/// <summary>The paths of the PEM files. Null: not configured.</summary>
internal sealed record TlsFiles(string? CertificateFile, string? KeyFile, string? CaFile, string? CrlFile);
