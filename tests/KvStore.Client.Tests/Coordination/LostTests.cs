using KvStore.Grpc;
using KvStore.Protocol.Election;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>
/// Tests on KvStore and etcd how a lock or a leadership is lost or blocked. The sessions last an hour, so that no lease
/// renewal happens during a test and reveals the loss.
/// </summary>
[Collection(MembersCollection.Name)]
[Trait("Tier", "e2e")]
public sealed class LostTests(Members members)
{
    private static readonly TimeSpan _hour = TimeSpan.FromHours(1);

    public static TheoryData<string> Both => Members.Both;

    public static MatrixTheoryData<string, string> Causes =>
        new([Members.Ours, Members.Etcd], ["deleted", "revoked", "resigned", "released", "session", "client"]);

    [Theory]
    [MemberData(nameof(Causes))]
    public async Task LockAndLeadership_ThatEnd_CancelLost(string which, string cause)
    {
        using var scratch = new Scratch(members, which);
        using var own = members.Connect(which);
        await using var session = await own.WithPrefix(scratch.Prefix).OpenSessionAsync(_hour);
        var held = await session.LockAsync("lock");
        var leadership = await session.CampaignAsync("election", "me");
        await leadership.ProclaimAsync("still me");
        (held.Lost.IsCancellationRequested, leadership.Lost.IsCancellationRequested).Should().Be((false, false));

        switch (cause)
        {
            case "deleted":
                await scratch.Client.Kv.DeleteAsync(KeyRange.All);
                break;
            case "revoked":
                await scratch.Client.Lease.RevokeAsync(session.Lease);
                break;
            case "resigned":
                await scratch.Client.Lock.UnlockAsync(new() { Key = held.Key.ToByteString() });
                var leader = new LeaderKey
                {
                    Key = leadership.Key.ToByteString(),
                    Rev = leadership.Fence.Value,
                    Lease = session.Lease.Value,
                };
                await scratch.Client.Election.ResignAsync(new ResignRequest { Leader = leader });
                break;
            case "released":
                await held.DisposeAsync();
                await leadership.DisposeAsync();
                break;
            case "session":
                await session.DisposeAsync();
                break;
            default:
                own.Dispose();
                break;
        }

        await Until.TrueAsync(() => held.Lost.IsCancellationRequested && leadership.Lost.IsCancellationRequested);
    }

    [Theory]
    [MemberData(nameof(Both))]
    public async Task Lock_WhosePermissionIsWithdrawn_IsLost_ButSurvivesANewPassword(string which)
    {
        using var folder = new TestFolder();
        using var server = Members.Make(which, folder.Combine("data"), "--bcrypt-cost=4");
        server.Start();
        await server.UntilReadyAsync();
        var options = new KvClientOptions { Endpoints = [server.Endpoint], CallTimeout = Timeouts.Usual };
        using var root = new KvClient(options with { User = "root", Password = "root" });
        await Users.EnableAsync(root);
        var password = "secret";
        await using var link = new FaultyLink(server.ClientPort);
        var user = options with { Endpoints = [link.Endpoint], User = "user", PasswordProvider = _ => new(password) };
        using var client = new KvClient(user);
        await using var held = await client.LockAsync("own/lock", _hour);

        password = "rotated";
        await root.Auth.UserChangePasswordAsync(
            new AuthUserChangePasswordRequest { Name = "user", Password = password }
        );
        (await client.Kv.Transaction().If(held.IsHeld).CommitAsync()).Succeeded.Should().BeTrue();
        held.Lost.IsCancellationRequested.Should().BeFalse();

        await root.Auth.UserRevokeRoleAsync(new AuthUserRevokeRoleRequest { Name = "user", Role = "owner" });
        // Resets the connection, which makes the lock's holder read its key again now. Otherwise it would do so only
        // after 20 minutes, a third of the session's TTL.
        link.Set(LinkFault.Resets);
        link.Set(LinkFault.None);
        await Until.TrueAsync(() => held.Lost.IsCancellationRequested);
    }

    [Theory]
    [MemberData(nameof(Both))]
    public async Task DataKey_BelowTheName_IsNamedByEveryWayToWait(string which)
    {
        using var scratch = new Scratch(members, which);
        var client = scratch.Client;
        await using (await client.LockAsync("job/7", _hour))
            await client.Kv.PutAsync("job/7/state", "running");
        await using var session = await client.OpenSessionAsync(_hour);

        Func<Task>[] waits =
        [
            () => client.LockAsync("job/7", _hour, Limits.Patient()),
            () => session.TryLockAsync("job/7"),
            () => session.CampaignAsync("job/7", "me", Limits.Patient()),
        ];
        foreach (var wait in waits)
        {
            var refused = await wait.Should().ThrowExactlyAsync<GrpcException>().WithMessage("the key job/7/state *");
            refused.Which.Code.Should().Be(StatusCode.FailedPrecondition);
        }

        (await client.Kv.CountAsync(KeyRange.All)).Should().Be(1);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task DataKey_OfTheHolder_IsAnErrorOnlyIfItOutlastsTheLock(bool isDeleted)
    {
        using var scratch = new Scratch(members, Members.Ours);
        var client = scratch.Client;
        var held = await client.LockAsync("job", _hour);
        await client.Kv.PutAsync("job/state", "running");
        var waiting = client.LockAsync("job", _hour, Limits.Patient());
        await Until.TrueAsync(async () => await client.Kv.CountAsync(KeyRange.All) == 3);

        if (isDeleted)
            await client.Kv.DeleteAsync("job/state");
        await held.DisposeAsync();

        if (isDeleted)
            await (await waiting).DisposeAsync();
        else
            await Awaiting(() => waiting).Should().ThrowExactlyAsync<GrpcException>().WithMessage("*job/state*");
    }

    [Fact]
    public async Task Lock_BehindALockWithALongerName_LogsItsKey_AndWaits()
    {
        using var scratch = new Scratch(members, Members.Ours);
        using var log = new KeptLog();
        using var logging = new KvClient(scratch.Whole.Options with { LoggerFactory = log });
        var inner = await scratch.Client.LockAsync("job/7", _hour);

        var waiting = logging.WithPrefix(scratch.Prefix).LockAsync("job", _hour, Limits.Patient());

        await log.UntilAsync($"Warning: The lock or election job is blocked by the key {inner.Key}");
        waiting.IsCompleted.Should().BeFalse();
        await inner.DisposeAsync();
        await (await waiting).DisposeAsync();
    }
}
