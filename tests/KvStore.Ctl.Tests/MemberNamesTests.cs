using Google.Protobuf;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl.Tests;

/// <summary>Checks which ID a stub is asked to change when a command names a member.</summary>
[Trait("Tier", "e2e")]
public sealed class MemberNamesTests
{
    private static readonly Member[] _members =
    [
        new() { ID = 0x1111111111111111, Name = "member1" },
        new() { ID = 0x2222222222222222, Name = "db1" },
        new() { ID = 0x3333333333333333, Name = "twin" },
        new() { ID = 0x4444444444444444, Name = "twin" },
        new() { ID = 0x5555555555555555, Name = "" },
        new() { ID = 0x6666666666666666, Name = "1111111111111111" },
        new() { ID = 0x7777777777777777, Name = "9999999999999999" },
        new() { ID = 0x8888888888888888, Name = "abc" },
        new() { ID = 0xabc, Name = "zürich" },
    ];

    [Theory]
    [InlineData("member", "remove")]
    [InlineData("member", "promote")]
    [InlineData("member", "update", "--peer-urls=http://127.0.0.1:1")]
    [InlineData("move-leader")]
    public async Task Name_HasTheEffectAndOutputOfItsId(params string[] command)
    {
        var byId = await RunAsync([.. command, "2222222222222222"]);

        byId.Should().BeEquivalentTo(new { Code = 0, Changed = 0x2222222222222222UL });
        (await RunAsync([.. command, "db1"])).Should().Be(byId);
    }

    [Theory]
    [InlineData("member1", 0x1111111111111111)]
    [InlineData("zürich", 0xabc)]
    [InlineData("1111111111111111", 0x1111111111111111)]
    [InlineData("9999999999999999", 0x9999999999999999)]
    [InlineData("0000000000000abc", 0xabc)]
    [InlineData("def", 0xdef)]
    public async Task Word_MeansThisMember(string word, ulong id) =>
        (await RunAsync("member", "remove", GoText.Of(word))).Changed.Should().Be(id);

    [Theory]
    [InlineData("twin", "several members have the name twin; use the ID: 3333333333333333 or 4444444444444444")]
    [InlineData("abc", "use the ID: 8888888888888888 or 0000000000000abc")]
    [InlineData("membr1", "no member has this name")]
    [InlineData("", "Error: bad member ID arg (strconv.ParseUint: parsing \"\": invalid syntax), expecting ID in Hex")]
    public async Task Word_ThatMeansNoMemberOrSeveral_ChangesNothing(string word, string error)
    {
        var result = await RunAsync("member", "remove", word);

        result.Should().BeEquivalentTo(new { Code = 128, Changed = (ulong?)null });
        result.Text.Should().Contain(error);
    }

    private static async Task<Result> RunAsync(params string[] words)
    {
        ulong? changed = null;
        var header = new ResponseHeader { ClusterId = 9, MemberId = 1 };
        IMessage Answer(string method, byte[] request)
        {
            if (method == "Status")
                return new StatusResponse { Header = header, Leader = 1 };
            if (method == "MemberList")
                return new MemberListResponse { Header = header, Members = { _members } };
            // In all four requests, the ID is the first field.
            changed = MemberRemoveRequest.Parser.ParseFrom(request).ID;
            return new MemberRemoveResponse { Header = header };
        }

        await using var stub = await StubMember.StartAsync(
            (method, request, _) => Task.FromResult(Answer(method, request))
        );
        var run = new CtlRun();
        var code = await run.RunAtAsync(stub.Endpoint, words);
        return new Result(code, changed, run.Output + run.Errors);
    }

    private sealed record Result(int Code, ulong? Changed, string Text);
}
