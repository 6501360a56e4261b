using KvStore.Platform;
using KvStore.Protocol.Etcd;

namespace KvStore.Api.Tests;

/// <summary>
/// Other users change during every password check. A login must finish without waiting for these changes to stop.
/// </summary>
public sealed class LogInUnderChangesTests : IPasswordHashes
{
    private Action _beforeCheck = static () => { };

    public string Hash(string password, int cost) => BcryptPasswords.Instance.Hash(password, cost);

    public bool Matches(string password, string hash)
    {
        _beforeCheck();
        return BcryptPasswords.Instance.Matches(password, hash);
    }

    [Fact]
    public async Task LogIn_WhileOthersAreChangedAtEachCheck_Succeeds()
    {
        var security = ApiHost.SecurityWith(new SimpleTokens(TimeProvider.System, TimeSpan.FromMinutes(5))) with
        {
            Passwords = this,
        };
        await using var host = await AuthHost.StartAsync(security);
        var roles = 0;
        _beforeCheck = () =>
            host.CallAsync<AuthRoleAddResponse>(
                    "root",
                    "Auth/RoleAdd",
                    new AuthRoleAddRequest { Name = $"role{roles++}" }
                )
                .GetAwaiter()
                .GetResult();
        await host.LogInAsync("writer").WaitAsync(TimeSpan.FromSeconds(30));
        roles.Should().Be(1);
    }
}
