using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Lock;
using KvStore.Testing;

namespace KvStore.Faults;

/// <summary>
/// gRPC's C core, from Python. It takes locks with the server's Lock service, and never renews their leases.
/// </summary>
internal sealed class PythonClient(string name, IEnumerable<string> endpoints)
    : ProgramClient(
        name,
        // Only the distribution's own interpreter finds the distribution's grpcio package.
        "/usr/bin/python3",
        [
            Path.Combine(Checkout.Root, "tests/KvStore.Faults/Clients/python/client.py"),
            Certificates.Folder,
            .. endpoints,
        ]
    )
{
    public override async Task<(ByteString Key, Func<Task> UnlockAsync)> LockAsync(string lockName, TimeSpan timeout)
    {
        var grant = new LeaseGrantRequest { TTL = LockSeconds };
        var lease = (LeaseGrantResponse)await CallAsync(Method.LeaseGrant, grant, timeout);
        var request = new LockRequest { Name = ByteString.CopyFromUtf8(lockName), Lease = lease.ID };
        var key = LockResponse.Parser.ParseFrom(await SendAsync("Lock", request.ToByteArray(), timeout)).Key;
        return (key, () => SendAsync("Unlock", new UnlockRequest { Key = key }.ToByteArray(), timeout));
    }
}
