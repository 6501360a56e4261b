using System.Collections.Concurrent;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>
/// Watches that share a stream must each get their own "created" response, in whichever order these arrive.
/// </summary>
[Collection(MembersCollection.Name)]
[Trait("Tier", "e2e")]
public sealed class WatchConfirmationTests(Members members)
{
    /// <summary>
    /// etcd's gRPC proxy confirms a watch at once if another client watches the same key, and otherwise only after the
    /// member has answered. So the confirmations arrive out of order.
    /// </summary>
    [Fact]
    public async Task Watches_BehindEtcdsProxy_GetTheirOwnEvents()
    {
        using var scratch = new Scratch(members, Members.Etcd);
        using var folder = new TestFolder();
        var address = $"127.0.0.1:{FreePorts.Take(1)[0]}";
        using var proxy = ChildProcess.Start(
            Checkout.Etcd,
            [
                "grpc-proxy",
                "start",
                $"--listen-addr={address}",
                $"--advertise-client-url={address}",
                $"--endpoints={members[Members.Etcd].Endpoint}",
                $"--data-dir={folder.Combine("proxy")}",
            ]
        );
        using KvClient other = new(address),
            client = new(address);
        var keys = Enumerable.Range(0, 60).Select(i => scratch.Prefix + i).ToList();
        var options = new WatchOptions { From = (await scratch.Client.Kv.PutAsync("start", "")).Revision.Next };
        foreach (var key in keys.Where(static (_, i) => i % 3 == 2))
            await other.Watch.StartAsync(key, options, Limits.Patient());

        var watches = await Task.WhenAll(keys.Select(key => client.Watch.StartAsync(key, options, Limits.Patient())));

        await Task.WhenAll(keys.Select(key => scratch.Whole.Kv.PutAsync(key, "")));
        var batches = await Task.WhenAll(watches.Select(static watch => watch.ReadAsync(Limits.Patient()).AsTask()));
        batches.Select(static batch => batch.Events[0].Key.ToString()).Should().Equal(keys);
    }

    /// <summary>
    /// The member confirms a stream's first request at once. It then reads three more requests before it answers, so
    /// the client must pipeline them. It refuses the last two of these, and then confirms the first.
    /// </summary>
    [Fact]
    public async Task Refusals_BeforeAnEarlierConfirmation_EndTheirOwnWatches()
    {
        var refused = new ConcurrentBag<string>();
        await using var member = await ScriptedMember.StartAsync(service =>
            service.Duplex(ScriptedMember.Watch, async (requests, responses, call) =>
            {
                await responses.WriteAsync(Confirmation(await NextAsync()));
                WatchCreateRequest[] waiting = [await NextAsync(), await NextAsync(), await NextAsync()];
                foreach (var key in waiting[1..].Select(static request => request.Key.ToStringUtf8()))
                {
                    refused.Add(key);
                    await responses.WriteAsync(
                        new WatchResponse
                        {
                            Header = new(),
                            WatchId = -1,
                            Created = true,
                            Canceled = true,
                            CancelReason = key,
                        }
                    );
                }

                await responses.WriteAsync(Confirmation(waiting[0]));
                await requests.MoveNext(call.CancellationToken);

                async Task<WatchCreateRequest> NextAsync() =>
                    await requests.MoveNext(call.CancellationToken) ? requests.Current.CreateRequest : new();
            })
        );
        using var client = new KvClient(member.Endpoint);

        var ends = await Task.WhenAll(
            Enumerable
                .Range(1, 16)
                .Select(async key =>
                {
                    try
                    {
                        return $"confirmed {(await client.Watch.StartAsync($"{key}", null, Limits.Patient())).ConfirmedAt.Value}";
                    }
                    catch (GrpcException refusal)
                    {
                        return $"refused {refusal.Status.Message}";
                    }
                })
        );

        ends.Should()
            .Equal(
                Enumerable
                    .Range(1, 16)
                    .Select(key => refused.Contains($"{key}") ? $"refused {key}" : $"confirmed {key}")
            );

        static WatchResponse Confirmation(WatchCreateRequest request) =>
            new()
            {
                Header = new() { Revision = long.Parse(request.Key.Span, provider: null) },
                WatchId = request.WatchId,
                Created = true,
            };
    }

    /// <summary>
    /// etcd's gRPC proxy echoes a watch's start revision in the "created" response. If the client took that for the
    /// store's revision, the next member that it connects to would seem to have lost data.
    /// </summary>
    [Fact]
    public void Confirmation_ThatRepeatsTheStart_DoesNotProveThatRevision()
    {
        var request = new WatchCreateRequest { Key = ByteString.CopyFromUtf8("key"), StartRevision = 10 };
        var watch = new Subscription(request, requiresLeader: true, outageTimeout: null) { Seen = 9 };
        watch.Follow(
            new WatchResponse
            {
                Header = new() { Revision = 10 },
                Created = true,
            }
        );
        watch.Seen.Should().Be(9);
    }
}
