using System.ComponentModel;

namespace KvStore.Grpc;

/// <summary>How a certificate is used. Its extended key usage must allow it.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum CertificateRole
{
    Server,
    Client,
}
