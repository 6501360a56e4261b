using System.Text;
using Google.Protobuf;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// Hashes the state beside the keys: leases, users, roles, alarms and members. It hashes their meaning, not their records, which etcd and
/// KvStore may encode differently.
/// </summary>
/// <remarks>
/// It leaves out what healthy members of etcd may store differently: the remaining time of a lease, the IDs of removed members, and the
/// names and client URLs, which each member publishes again.
/// </remarks>
internal sealed class TableHash
{
    private readonly ByteWriter _field = new(64);
    private uint _value;

    /// <summary>The applier must have committed its batch.</summary>
    public static uint Of(Applier applier, IOrderedStore store, WorkMeter meter)
    {
        var hash = new TableHash();
        hash.AddLeases(store, meter);
        hash.AddAuth(applier.Auth);
        foreach (var alarm in applier.Alarms.Alarms)
            hash.Add(FormattableString.Invariant($"alarm {alarm.Kind} {alarm.Member}"));
        foreach (var member in applier.Cluster.Members.Members)
            hash.Add($"member {member.Id} {member.IsLearner} {string.Join(',', member.PeerUrls)}");
        return hash._value;
    }

    private void AddLeases(IOrderedStore store, WorkMeter meter)
    {
        using var scan = store.Scan(StateTables.Leases, [(byte)(StateTables.Leases[0] + 1)]);
        while (scan.MoveNext())
        {
            meter.Count(1);
            Check.That(EtcdMessage.TryRead(scan.Value, out var lease), "a stored lease can be decoded");
            Add(FormattableString.Invariant($"lease {lease.Number(1)} {lease.Number(2)}"));
        }
    }

    private void AddAuth(AuthTable auth)
    {
        Add($"auth {auth.IsEnabled} {auth.Revision}");
        foreach (var name in auth.UserNames)
        {
            var user = auth.FindUser(name)!;
            Add($"user {name} {user.HasNoPassword} {Convert.ToHexString(user.PasswordHash.Span)}");
            AddInOrder([.. user.Roles]);
        }

        foreach (var name in auth.RoleNames)
        {
            Add($"role {name}");
            var permissions = new List<string>();
            foreach (var permission in auth.PermissionsOf(name))
                permissions.Add(Convert.ToHexString(permission.ToByteArray()));
            AddInOrder(permissions);
        }
    }

    private void AddInOrder(List<string> texts)
    {
        texts.Sort(StringComparer.Ordinal);
        texts.ForEach(Add);
    }

    private void Add(string text)
    {
        _field.Clear();
        _field.WriteMessageField(1, Encoding.UTF8.GetBytes(text));
        _value = Crc32C.Append(_value, _field.WrittenSpan);
    }
}
