namespace KvStore.Machines.Tests;

/// <summary>
/// Tests the playbooks `add`, `remove` and `replace`. docs/internals/testing/ansible.md lists the cases.
/// </summary>
public sealed class AnsibleMemberTests(Releases releases)
{
    [Fact]
    public async Task AddRemoveAndReplace_WithWrongInputAndInterrupted_LoseNoWrite()
    {
        await using var room = new AnsibleRoom();
        await room.OpenAsync(releases, 1, 2, 3);
        await room.PlayAsync("create");
        await room.EnableAuthenticationAsync();
        await room.StartWriterAsync();
        await AddAsync(room);
        await RemoveAsync(room);
        await ReplaceAsync(room);
        await ReplaceInPlaceAsync(room);
        await MoveAndShrinkAsync(room);
    }

    private static async Task AddAsync(AnsibleRoom room)
    {
        const string New = "NEW=member4";
        await room.SetHostsAsync(1, 2, 3, 4);
        await room.AddServerAsync(4);
        await room.RefuseAsync("create", "belongs to a cluster already");
        await room.InterruptAsync("add", "Add a learner", New);
        await room.SetAsync("kvstore_settings: {ETCD_TRUSTED_CA_FILE: /etc/passwd}");
        await room.RefuseAsync("add", "/etc/passwd", New);
        await room.SetAsync();
        await room.PlayAsync("add", New);
        await room.RepeatAsync("add", New);
        await room.ExpectMembersAsync(1, 2, 3, 4);
    }

    private static async Task RemoveAsync(AnsibleRoom room)
    {
        const string Old = "OLD=member3";
        await room.MoveLeaderAsync(3);
        await room.InterruptAsync("remove", "Remove it from the cluster", Old);
        await room.PlayAsync("remove", Old);
        await room.RepeatAsync("remove", Old);
        await ExpectRetiredAsync(room[3]);
        await room.ExpectMembersAsync(1, 2, 4);

        await room.LoseServerAsync(1);
        await room.RefuseAsync("remove", "would have no majority", "OLD=member2");
    }

    /// <summary>Replaces the lost member1, and reuses the machine of the removed member3 for that.</summary>
    private static async Task ReplaceAsync(AnsibleRoom room)
    {
        const string Exchange = "OLD=member1 NEW=member3";
        await room.RefuseAsync("replace", "the machine of member1 cannot be reached", "OLD=member2 NEW=member1");
        await room.InterruptAsync("replace", "Start the member", Exchange);
        await room.PlayAsync("replace", Exchange);
        await room.RepeatAsync("replace", Exchange);
        await room.SetHostsAsync(2, 3, 4);
        await room.ExpectMembersAsync(2, 3, 4);
    }

    private static async Task ReplaceInPlaceAsync(AnsibleRoom room)
    {
        const string Same = "OLD=member2 NEW=member2";
        await room[2].ShellAsync("systemctl stop kvstore; rm -r /var/lib/kvstore/data/member/wal");
        await room.InterruptAsync("replace", "Remove the member that has the same address", Same);
        await room.PlayAsync("replace", Same);
        await room.RepeatAsync("replace", Same);
        await room.ExpectMembersAsync(2, 3, 4);
    }

    /// <summary>Runs `replace` on a running leader, and `remove` on a member whose machine is lost.</summary>
    private static async Task MoveAndShrinkAsync(AnsibleRoom room)
    {
        await room.AddServerAsync(1);
        await room.SetHostsAsync(1, 2, 3, 4);
        await room.MoveLeaderAsync(4);
        await room.PlayAsync("replace", "OLD=member4 NEW=member1");
        await ExpectRetiredAsync(room[4]);

        await room.LoseServerAsync(3);
        await room.PlayAsync("remove", "OLD=member3");
        await room.ExpectMembersAsync(1, 2);
    }

    private static Task<string> ExpectRetiredAsync(Machine server) =>
        server.ShellAsync(
            """
            [ -d /var/lib/kvstore/data-removed-*/member ]
            [ ! -e /var/lib/kvstore/data/member ]
            [ "$(systemctl is-enabled kvstore)" = disabled ]
            """
        );
}
