using System.Text;
using System.Text.Json.Nodes;
using Google.Protobuf;
using KvStore.Protocol.Etcd;

namespace KvStore.Api.Tests;

public sealed class AuditLineTests
{
    [Fact]
    public void AnyKey_ComesBackExactly_AndLeavesNoControlCharacter()
    {
        var random = new Random(1);
        byte[][] parts =
        [
            [0],
            [0xff],
            [0xc3],
            .. "a \n \r \" \\ \e[2J \u009b \u007f ü 😀 </script>".Split(' ').Select(Encoding.UTF8.GetBytes),
        ];
        for (var i = 0; i < 500; i++)
        {
            var key = random.GetItems(parts, random.Next(1, 6)).SelectMany(part => part).ToArray();
            var text = Format(new PutRequest { Key = ByteString.CopyFrom(key) });
            text[..^1].Any(char.IsControl).Should().BeFalse(text);
            var line = JsonNode.Parse(text)!;
            (
                line["key"] is { } plain
                    ? Encoding.UTF8.GetBytes((string)plain!)
                    : Convert.FromBase64String((string)line["key_base64"]!)
            )
                .Should()
                .Equal(key);
        }
    }

    [Fact]
    public void LongKey_IsCutBetweenCharacters()
    {
        var line = JsonNode.Parse(Format(new PutRequest { Key = ByteString.CopyFromUtf8(new string('€', 1000)) }))!;
        ((string)line["key"]!, (int)line["key_length"]!).Should().Be((new string('€', 341), 3000));
    }

    [Theory]
    [InlineData(1, 256)]
    [InlineData(2000, 11)]
    public void LargeTxn_CountsTheOperationsThatItLeavesOut(int keyBytes, int shown)
    {
        var put = new RequestOp { RequestPut = new PutRequest { Key = ByteString.CopyFrom(new byte[keyBytes]) } };
        var line = JsonNode.Parse(Format(new TxnRequest { Success = { Enumerable.Repeat(put, 500) } }))!;
        (line["operations"]!.AsArray().Count, (int)line["operations_omitted"]!).Should().Be((shown, 500 - shown));
    }

    [Fact]
    public void Secrets_AreLeftOut()
    {
        const string secret = "canary";
        IMessage[] requests =
        [
            new AuthenticateRequest { Name = "shown", Password = secret },
            new AuthUserAddRequest
            {
                Name = "shown",
                Password = secret,
                HashedPassword = secret,
            },
            new AuthUserChangePasswordRequest
            {
                Name = "shown",
                Password = secret,
                HashedPassword = secret,
            },
            new MemberAddRequest { PeerURLs = { $"http://user:{secret}@shown:1" } },
        ];
        requests.Select(Format).Should().AllSatisfy(line => line.Should().Contain("shown").And.NotContain(secret));
    }

    [Fact]
    public void DamagedRequests_GiveValidLines()
    {
        var random = new Random(2);
        foreach (var row in AccessTable.Rows().Where(row => row.Request.CalculateSize() > 0))
        {
            for (var i = 0; i < 20; i++)
            {
                var request = row.Request.ToByteArray();
                request[random.Next(request.Length)] = (byte)random.Next(256);
                JsonNode
                    .Parse(AuditLine.Begin(MemoryTrail.Usual).Request(row.Request.Descriptor.Parser, request).End())
                    .Should()
                    .BeOfType<JsonObject>();
            }
        }
    }

    [Fact]
    public void OddTagsAndLengths_GiveValidLines()
    {
        var random = new Random(3);
        byte[] huge = [0xff, 0xff, 0xff, 0xff];
        byte[][] parts =
        [
            [0],
            [2],
            [0x08],
            [0x0a],
            [0x12],
            [0x0b],
            [0x0c],
            [0x0f],
            [0x12, .. huge, 0x07],
            [0x0a, .. huge, 0x07],
            [0x7a, .. huge, 0x07],
            [0x12, .. huge, 0x0f],
        ];
        foreach (var method in AuditedMethods.All.Where(method => method.Request is not null))
        {
            for (var i = 0; i < 200; i++)
            {
                var request = random.GetItems(parts, random.Next(1, 5)).SelectMany(part => part).ToArray();
                JsonNode
                    .Parse(AuditLine.Begin(MemoryTrail.Usual).Request(method.Request, request).End())
                    .Should()
                    .BeOfType<JsonObject>();
            }
        }
    }

    [Fact]
    public void Policy_CoversEveryRangeThatCouldContainAChosenKey()
    {
        byte[] letters = [0, 1, 0xff];
        byte[][] keys =
        [
            .. letters.Select(one => new[] { one }),
            .. letters.SelectMany(one => letters.Select(two => new[] { one, two })),
        ];
        foreach (
            var (prefix, first, end) in from prefix in keys.Append([])
            from start in keys
            from end in keys.Append([])
            select (prefix, start, end)
        )
        {
            var range = keys.Where(key =>
                key == first
                || (
                    key.AsSpan().SequenceCompareTo(first) > 0 && (end is [0] || key.AsSpan().SequenceCompareTo(end) < 0)
                )
            );
            new AuditPolicy([prefix]).Covers(first, end).Should().Be(range.Any(key => key.AsSpan().StartsWith(prefix)));
        }
    }

    private static string Format(IMessage request) =>
        Encoding.UTF8.GetString(
            AuditLine.Begin(MemoryTrail.Usual).Request(request.Descriptor.Parser, request.ToByteArray()).End()
        );
}
