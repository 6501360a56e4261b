using Google.Protobuf;
using KvStore.Archive.Stores;
using KvStore.Client;
using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Simulation;
using KvStore.StateMachine;
using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>
/// Tests point-in-time restores on a real member with authentication. The state that the member's API showed at a given
/// time must equal the state that the archive restores for that time.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class RandomMomentsTests
{
    private const int Moments = 100;

    private static readonly string[] _commands =
    [
        "put {key} {number}",
        "put {key} {number}",
        "put {key} {number} --lease {lease}",
        "del {key}",
        "del --prefix key1",
        "txn",
        "txn",
        "grant",
        "lease revoke {lease}",
        "user add {name} --no-password",
        "user delete {name}",
        "role add {name}",
        "role delete {name}",
        "user grant-role {name} {name}",
        "role grant-permission {name} read {key}",
        "limit set {name}/ --keys {number}",
        "limit remove {name}/",
        "compact",
    ];

    [Fact]
    public async Task HundredMoments_OfLeasesUsersTransactionsAndCompactions_AreRestoredAsTheMemberHadThem()
    {
        await using var member = new ArchivingMember { Flags = ["--bcrypt-cost", "4"] };
        await member.InitializeAsync();
        foreach (var command in new[] { "user add root:secret", "user grant-role root root", "auth enable" })
            await member.SucceedAsync(command.Split(' '));
        using var root = new KvClient(
            ArchivingMember.OptionsFor(member.Server) with
            {
                User = "root",
                Password = "secret",
            }
        );
        var prng = new Prng(36);
        var seen = new List<(DateTime Time, string State)>();
        while (seen.Count < Moments)
        {
            for (var i = prng.Below(4); i >= 0; i--)
                await ChangeAsync(member, root, prng);
            seen.Add((DateTime.UtcNow, await StateAsync(root)));
        }

        await root.Kv.PutAsync("last", "");
        var history = (await Until.ArchivedAsync(root)).History;

        using var reader = new ArchiveReader(
            ArchiveUrl.Parse(member.Url).Open(),
            Convert.ToUInt64(history, 16),
            ArchiveKeys.None
        );
        foreach (var (time, state) in seen)
        {
            using var store = StateText.Restore(ArchiveReplay.To(reader, new ArchiveMoment.AtTime(time)));
            StateOf(store).Should().Be(state);
        }

        var log = await member.SucceedAsync("archive", "log", member.Url);
        foreach (
            var action in "PUT DELETE LEASE-SET LEASE-DELETE USER-SET USER-DELETE ROLE-SET ROLE-DELETE LIMIT-SET LIMIT-DELETE COMPACT".Split(
                ' '
            )
        )
            log.Should().Contain($"user \"root\" {action} ");
        log.Should().Contain("user - AUTH-ENABLE\n").And.NotContain("$2");
    }

    private static async Task ChangeAsync(ArchivingMember member, KvClient root, Prng prng)
    {
        var key = $"key{prng.Below(20)}";
        var lease = 1 + prng.Below(4);
        var command = _commands[prng.Below(_commands.Length)];
        switch (command)
        {
            case "txn":
                var put = new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8("txn") };
                var delete = new DeleteRangeRequest
                {
                    Key = ByteString.CopyFromUtf8($"key{prng.Below(20)}x"),
                    RangeEnd = ByteString.CopyFromUtf8("kez"),
                };
                var txn = new TxnRequest
                {
                    Success =
                    {
                        new RequestOp { RequestPut = put },
                        new RequestOp { RequestDeleteRange = delete },
                    },
                };
                await Record.ExceptionAsync(() => root.Kv.TxnAsync(txn));
                break;
            case "grant":
                await Record.ExceptionAsync(() =>
                    root.Lease.GrantAsync(new LeaseGrantRequest { ID = lease, TTL = 3600 + prng.Below(100) })
                );
                break;
            case "compact":
                var current = (await root.Maintenance.StatusAsync()).Header.Revision;
                await Record.ExceptionAsync(() => root.Kv.CompactAsync(new Revision(current - prng.Below(5))));
                break;
            default:
                // Many of these random commands are refused. A refused command must not change the restored state.
                var words = command
                    .Replace("{key}", key, StringComparison.Ordinal)
                    .Replace("{lease}", $"{lease}", StringComparison.Ordinal)
                    .Replace("{number}", $"{1 + prng.Below(1000)}", StringComparison.Ordinal)
                    .Replace("{name}", $"n{prng.Below(2)}", StringComparison.Ordinal);
                await member.CtlAsync([.. words.Split(' '), "--user", "root:secret"]);
                break;
        }
    }

    private static async Task<string> StateAsync(KvClient root)
    {
        var hash = await root.Maintenance.HashKvAsync(new HashKVRequest());
        List<string> state = [$"revision {hash.Header.Revision} compacted {hash.CompactRevision} hash {hash.Hash}"];
        foreach (var lease in (await root.Lease.ListAsync()).Leases)
        {
            var found = await root.Lease.TimeToLiveAsync(new LeaseTimeToLiveRequest { ID = lease.ID, Keys = true });
            state.Add($"lease {lease.ID} {found.GrantedTTL} {found.Keys.Count}");
        }

        foreach (var user in (await root.Auth.UserListAsync(new AuthUserListRequest())).Users)
            state.Add(
                $"user {user} {string.Join(',', (await root.Auth.UserGetAsync(new AuthUserGetRequest { Name = user })).Roles)}"
            );
        foreach (var role in (await root.Auth.RoleListAsync(new AuthRoleListRequest())).Roles)
            state.Add(
                $"role {role} {string.Join(',', (await root.Auth.RoleGetAsync(new AuthRoleGetRequest { Role = role })).Perm)}"
            );
        state.AddRange(
            (await root.Limits.ListAsync()).Limits.Select(use =>
                $"limit {use.Limit.Prefix.ToStringUtf8()} {use.Limit.Keys}"
            )
        );
        state.Add($"auth {(await root.Auth.StatusAsync(new AuthStatusRequest())).AuthRevision}");
        return string.Join('\n', state.Order(StringComparer.Ordinal));
    }

    /// <summary>Loads the store as a member does, and returns its state as text.</summary>
    private static string StateOf(IOrderedStore store)
    {
        var keys = MvccStore.Open(store, new MvccOptions(), NoTrace.Instance);
        var applier = new Applier(keys, store, new ApplierOptions(), NoTrace.Instance);
        using var view = keys.OpenView();
        var hash = view.BeginHash(Revision.Zero);
        hash.Next(int.MaxValue);
        List<string> state =
        [
            $"revision {view.Current} compacted {hash.CompactRevision} hash {hash.Value}",
            $"auth {applier.Auth.Revision.Value}",
        ];
        for (var lease = 1; lease <= 4; lease++)
        {
            if (!applier.Leases.TryGetTtl(new LeaseId(lease), out var ttl))
                continue;
            var attached = new List<ReadOnlyMemory<byte>>();
            applier.Leases.CopyKeysTo(new LeaseId(lease), attached);
            state.Add($"lease {lease} {ttl} {attached.Count}");
        }

        state.AddRange(
            applier.Auth.UserNames.Select(user => $"user {user} {string.Join(',', applier.Auth.FindUser(user)!.Roles)}")
        );
        state.AddRange(
            applier.Auth.RoleNames.Select(role => $"role {role} {string.Join(',', applier.Auth.PermissionsOf(role))}")
        );
        foreach (var prefix in new[] { "n0/", "n1/" })
        {
            if (applier.Limits.Find(System.Text.Encoding.UTF8.GetBytes(prefix)) is { } limit)
                state.Add($"limit {prefix} {limit.UseIn(view).Limit.Keys}");
        }

        return string.Join('\n', state.Order(StringComparer.Ordinal));
    }
}
