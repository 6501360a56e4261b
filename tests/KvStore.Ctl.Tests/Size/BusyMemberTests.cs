using System.Collections.Concurrent;
using System.Text;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl.Tests;

/// <summary>
/// Tests kvctl against a fake member that refuses the first calls of each RPC with "too many requests".
/// </summary>
[Trait("Tier", "e2e")]
public sealed class BusyMemberTests
{
    private readonly ConcurrentDictionary<string, int> _calls = new(StringComparer.Ordinal);

    [Theory]
    [InlineData("import", "Txn")]
    [InlineData("export a", "Range")]
    [InlineData("del --prefix a --batch-size 5", "DeleteRange")]
    public async Task LongCommand_Waits(string line, string method)
    {
        (await RunAsync(line, refusals: 2)).Should().Be(0);
        _calls[method].Should().Be(3);
    }

    [Theory]
    [InlineData("put a 1")]
    [InlineData("get --prefix a")]
    [InlineData("del --prefix a")]
    public async Task ShortCommand_Fails(string line) => (await RunAsync(line, refusals: 1)).Should().Be(1);

    [Fact]
    public async Task GivenTimeout_EndsTheWait() =>
        (await RunAsync("import --command-timeout 1s", refusals: int.MaxValue)).Should().Be(1);

    private async Task<int> RunAsync(string line, int refusals)
    {
        await using var member = await StubMember.StartAsync(
            (method, _, _) => Task.FromResult<IMessage>(Answer(method, refusals))
        );
        var run = new CtlRun { InputBytes = new MemoryStream(Encoding.UTF8.GetBytes(ExportFiles.Of("a/", "b=1"))) };
        return await run.RunAtAsync(member.Endpoint, line.Split(' '));
    }

    private TxnResponse Answer(string method, int refusals)
    {
        if (_calls.AddOrUpdate(method, 1, static (_, calls) => calls + 1) <= refusals)
            throw new RpcException(new Status(StatusCode.Unknown, EtcdErrors.TooManyRequests.Text));
        // A TxnResponse can answer any method, because the header is the first field of every response.
        return new TxnResponse
        {
            Header = new ResponseHeader { Revision = 1 },
            Succeeded = method == "Txn",
        };
    }
}
