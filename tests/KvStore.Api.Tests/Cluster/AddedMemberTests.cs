using KvStore.Protocol.Etcd;
using KvStore.Protocol.Memberships;
using KvStore.Testing;

namespace KvStore.Api.Tests;

public sealed class AddedMemberTests
{
    private const string Url = "http://127.0.0.1:1";

    /// <summary>
    /// A member ID must be new even if the time is not (C2 and R18 in failures.md). So the clock is frozen, as if the
    /// calls came within one second or the clock had been set back. The node has no network.
    /// </summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Member_RemovedAndAddedAgainAtOnce_GetsANewId(bool joins)
    {
        var options = new ApiOptions
        {
            Time = new FakeTimeWithRealTimers(),
            TickInterval = TimeSpan.FromMilliseconds(10),
        };
        var calls = new PendingCalls(options);
        await using var host = await ApiHost.ServeAsync(new SingleNode(calls), calls, options);
        await host.CallAsync<PutResponse>("KV/Put", KvServiceTests.Put("first", "call"));
        var ids = new List<ulong>();

        for (var i = 0; i < 3; i++)
        {
            var added = joins
                ? (
                    await host.CallAsync<JoinResponse>(
                        $"/{Membership.Descriptor.FullName}/Join",
                        new JoinRequest { PeerUrls = { Url } }
                    )
                ).Member
                : (
                    await host.CallAsync<MemberAddResponse>(
                        "Cluster/MemberAdd",
                        new MemberAddRequest { PeerURLs = { Url }, IsLearner = true }
                    )
                ).Member;
            ids.Add(added.ID);
            await host.CallAsync<MemberRemoveResponse>(
                "Cluster/MemberRemove",
                new MemberRemoveRequest { ID = added.ID }
            );
        }

        ids.Should().OnlyHaveUniqueItems();
    }
}
