namespace KvStore.Grpc.Tests;

/// <summary>
/// Tests URLs that name the same member by host name and by IP address. Only this machine's names are resolved.
/// </summary>
public sealed class SameMemberTests
{
    [Theory]
    [InlineData(true, "http://localhost:2380", "http://127.0.0.1:2380")]
    [InlineData(true, "http://127.0.0.1:2380", "http://127.0.0.1:2380")]
    [InlineData(true, "http://127.0.0.1:1,http://localhost:2", "http://127.0.0.1:2,http://localhost:1")]
    [InlineData(true, "http://[::1]:2380", "http://[0:0:0:0:0:0:0:1]:2380")]
    [InlineData(true, "unix:a", "unix:a")]
    [InlineData(true, "http://:2380", "http://:2380")]
    [InlineData(false, "http://localhost:2380", "http://127.0.0.2:2380")]
    [InlineData(false, "http://localhost:2380", "http://127.0.0.1:2381")]
    [InlineData(false, "http://localhost:2380", "https://127.0.0.1:2380")]
    [InlineData(false, "http://localhost:2380", "http://127.0.0.1:2380,http://127.0.0.1:2381")]
    [InlineData(false, "http://127.0.0.1:1,http://127.0.0.2:1", "http://127.0.0.1:1,http://127.0.0.3:1")]
    [InlineData(false, "unix:a", "unix:b")]
    [InlineData(false, "http://:2380", "http://127.0.0.1:2380")]
    public async Task Urls_AreComparedByTheirAddresses(bool isSame, string left, string right) =>
        (
            await SameMember.IsAtAsync(
                left.Split(','),
                right.Split(','),
                TimeSpan.Zero,
                problem => Assert.Fail(problem),
                CancellationToken.None
            )
        )
            .Should()
            .Be(isSame);
}
