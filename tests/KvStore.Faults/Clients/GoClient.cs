using System.Text;
using Google.Protobuf;
using KvStore.Testing;

namespace KvStore.Faults;

/// <summary>etcd's Go client. It takes locks with its package <c>concurrency</c>.</summary>
internal sealed class GoClient(string name, IEnumerable<string> endpoints)
    : ProgramClient(name, Checkout.GoClient, [Certificates.Folder, .. endpoints])
{
    public override async Task<(ByteString Key, Func<Task> UnlockAsync)> LockAsync(string lockName, TimeSpan timeout)
    {
        var key = await SendAsync("Lock", Encoding.UTF8.GetBytes(lockName), timeout);
        return (ByteString.CopyFrom(key), () => SendAsync("Unlock", key, timeout));
    }
}
