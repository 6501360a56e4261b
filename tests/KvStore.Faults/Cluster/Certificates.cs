using KvStore.Testing;

namespace KvStore.Faults;

internal static class Certificates
{
    public const string Folder = "certificates";

    /// <summary>
    /// Creates the run's certificates. All servers share "member", and the proxy presents "proxy" to the members.
    /// </summary>
    public static async Task MakeAsync()
    {
        var hosts = Network.Machines.SelectMany(static machine =>
            new[] { Network.NameOf(machine), $"{Network.AddressOf(machine)}" }
        );
        await TestCertificates.MakeAsync(Folder, "ca");
        await TestCertificates.MakeAsync(Folder, "member", "member", $"localhost,127.0.0.1,{string.Join(',', hosts)}");
        await TestCertificates.MakeAsync(Folder, "client", "client");
        // The gRPC proxy requires a client certificate without a common name, so call openssl directly.
        await Shell.RunAsync(
            $"""
            cd {Folder}
            openssl req -x509 -CA ca.crt -CAkey ca.key -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /O=proxy \
              -addext basicConstraints=CA:FALSE -addext extendedKeyUsage=clientAuth -keyout proxy.key -out proxy.crt
            """
        );
    }
}
