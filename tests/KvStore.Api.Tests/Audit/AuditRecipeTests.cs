using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Api.Tests;

/// <summary>Runs the jq command of docs/reference/audit.md on a member's audit log.</summary>
[Trait("Tier", "e2e")]
public sealed partial class AuditRecipeTests
{
    private const string Wanted = "/app/config";

    [Fact]
    public async Task WhoDeleted_FindsEachDeleteOfTheKey_AlsoIfTheLineOmitsIt()
    {
        using var audit = new MemoryTrail(MemoryTrail.Usual);
        await using var host = await AuthHost.StartAsync(audit: audit.Trail);
        var expected = new List<long>();
        foreach (
            var (key, end, isCovered) in new[]
            {
                (Wanted, "", true),
                ("/app/", "/app0", true),
                ("/app/", Wanted, false),
                ("\0", "\0", true),
            }
        )
        {
            var delete = new DeleteRangeRequest { Key = Key(key), RangeEnd = Key(end) };
            await FillAsync(lease: 0, leaseOfWanted: 0);
            Note(isCovered, (await host.CallAsync<DeleteRangeResponse>("root", "KV/DeleteRange", delete)).Header);
            await FillAsync(lease: 0, leaseOfWanted: 0);
            Note(
                isCovered,
                (
                    await host.CallAsync<TxnResponse>(
                        "root",
                        "KV/Txn",
                        new TxnRequest { Success = { new RequestOp { RequestDeleteRange = delete } } }
                    )
                ).Header
            );
        }

        foreach (var (lease, isAttached) in new[] { (100, true), (101, false) })
        {
            await host.CallAsync<LeaseGrantResponse>(
                "root",
                "Lease/LeaseGrant",
                new LeaseGrantRequest { ID = lease, TTL = 600 }
            );
            await FillAsync(lease, isAttached ? lease : 0);
            Note(
                isAttached,
                (
                    await host.CallAsync<LeaseRevokeResponse>(
                        "root",
                        "Lease/LeaseRevoke",
                        new LeaseRevokeRequest { ID = lease }
                    )
                ).Header
            );
        }

        using var folder = new TestFolder();
        await File.WriteAllLinesAsync(
            folder.Combine("audit.log"),
            (await audit.TakeAsync()).Select(static line => $"{{{line.Replace('\'', '"')}}}")
        );
        var recipe = Recipe()
            .Match(await File.ReadAllTextAsync(Path.Combine(Checkout.Root, "docs/reference/audit.md")))
            .Value;
        var result = await ChildProcess.RunAsync("sh", ["-c", $"cd '{folder.Path}' && {recipe}"]);

        result.Errors.Should().BeEmpty();
        var found = result.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries);
        found.Select(static line => (long)JsonNode.Parse(line)!["revision"]!).Should().Equal(expected);
        found.Count(static line => !line.Contains(Wanted, StringComparison.Ordinal)).Should().Be(5);

        void Note(bool deletesWanted, ResponseHeader header) =>
            expected.AddRange(deletesWanted ? [header.Revision] : []);

        // Puts 300 keys that sort before "/app/config", the key that the test looks for in the audit log.
        async Task FillAsync(long lease, long leaseOfWanted)
        {
            foreach (var numbers in Enumerable.Range(0, 300).Chunk(100))
            {
                var puts = numbers.Select(number => new RequestOp
                {
                    RequestPut = new PutRequest { Key = Key($"/app/{number}"), Lease = lease },
                });
                await host.CallAsync<TxnResponse>("root", "KV/Txn", new TxnRequest { Success = { puts } });
            }

            await host.CallAsync<PutResponse>(
                "root",
                "KV/Put",
                new PutRequest { Key = Key(Wanted), Lease = leaseOfWanted }
            );
        }
    }

    private static ByteString Key(string text) => ByteString.CopyFromUtf8(text);

    [GeneratedRegex(@"jq -cn --arg key [^`]*")]
    private static partial Regex Recipe();
}
