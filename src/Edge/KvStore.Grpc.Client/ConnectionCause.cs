namespace KvStore.Grpc.Client;

/// <summary>The kinds of failed connections.</summary>
public enum ConnectionCause
{
    /// <summary>The name is unknown, no server listens, or the server did not answer.</summary>
    Network,

    /// <summary>
    /// The TLS handshake failed, and the server did not say why. A server that stops at that moment causes this, too.
    /// </summary>
    Handshake,

    /// <summary>A certificate file or key file of the client is missing or invalid.</summary>
    CertificateFiles,

    /// <summary>One side uses TLS and the other does not.</summary>
    Scheme,

    /// <summary>The client refused the server's certificate.</summary>
    ServerCertificate,

    /// <summary>The server refused the client's certificate, or requires one.</summary>
    ClientCertificate,
}
