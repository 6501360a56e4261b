using System.Globalization;
using Google.Protobuf;
using KvStore.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// Exports and imports keys from etcd to KvStore and back, with kvctl limited to 128 MiB of memory. If
/// KVSTORE_EXPORT_KEYS sets the number of keys, a cgroup enforces that limit, which needs root. Otherwise only kvctl's
/// heap is limited, to the size that .NET would choose in such a cgroup.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class LargeExportTests : IDisposable
{
    private const string Prefix = "/large/";
    private const int TxnKeys = 100;

    private static readonly string? _asked = Environment.GetEnvironmentVariable("KVSTORE_EXPORT_KEYS");
    private static readonly int _keys = int.Parse(_asked ?? "3000", CultureInfo.InvariantCulture);

    private readonly TestFolder _folder = new();
    private readonly ControlGroup? _group = _asked is null ? null : new ControlGroup(128 << 20);

    public void Dispose()
    {
        _group?.Dispose();
        _folder.Dispose();
    }

    [Fact]
    public async Task Keys_FromEtcdToKvStoreAndBack_AreEqual()
    {
        using (var first = await StartAsync(Checkout.Etcd, "first"))
        {
            await FillAsync(first);
            await CtlAsync(first, $"export {Prefix} > first.jsonl");
            await ShellAsync($"'{Checkout.Etcdctl}' {At(first)} get --prefix {Prefix} -w json > etcdctl.json");
        }

        using (var ours = await StartAsync(Checkout.Server, "ours"))
        {
            await CtlAsync(ours, "import first.jsonl > /dev/null");
            (await CtlAsync(ours, "import --dry-run < etcdctl.json"))
                .Should()
                .Be($"would import: 0 created, 0 changed, 0 deleted, {_keys} equal\n");
            await CtlAsync(ours, $"export {Prefix} > ours.jsonl");
            await CtlAsync(ours, "snapshot save ours.db");
            await CtlAsync(ours, $"export {Prefix} --snapshot ours.db > snapshot.jsonl");
        }

        using var last = await StartAsync(Checkout.Etcd, "last");
        await CtlAsync(last, "import < ours.jsonl > /dev/null");

        await ShellAsync("cmp first.jsonl ours.jsonl && cmp first.jsonl snapshot.jsonl");
        using var client = ClientOf(last);
        var number = 0;
        await foreach (var entry in client.Kv.ReadAllAsync(KeyRange.All, pageEntries: 10_000))
        {
            var put = PutOf(number++);
            Assert.True(entry.Key.Span.SequenceEqual(put.Key.Span), put.Key.ToStringUtf8());
            Assert.True(entry.Value.Span.SequenceEqual(put.Value.Span), put.Key.ToStringUtf8());
        }

        number.Should().Be(_keys);
    }

    /// <summary>Half of the values are text. A million of them are larger than kvctl's memory.</summary>
    private static PutRequest PutOf(int number)
    {
        var random = new Random(number);
        var bytes = new byte[random.Next(300)];
        random.NextBytes(bytes);
        return new PutRequest
        {
            Key = ByteString.CopyFromUtf8($"{Prefix}{number:d9}"),
            Value =
                number % 2 == 0 ? ByteString.CopyFrom(bytes) : ByteString.CopyFromUtf8(Convert.ToBase64String(bytes)),
        };
    }

    private static async Task FillAsync(ServerProcess server)
    {
        using var client = ClientOf(server);
        foreach (var numbers in Enumerable.Range(0, _keys).Chunk(TxnKeys))
        {
            var puts = numbers.Select(static number => new RequestOp { RequestPut = PutOf(number) });
            await client.Kv.TxnAsync(new TxnRequest { Success = { puts } });
        }
    }

    private static KvClient ClientOf(ServerProcess server) =>
        new(new KvClientOptions { Endpoints = [server.Endpoint], CallTimeout = TimeSpan.FromMinutes(1) });

    private static string At(ServerProcess server) => string.Join(' ', CtlWords.At(server.Endpoint));

    private async Task<ServerProcess> StartAsync(string program, string name)
    {
        var server = ServerProcess.OneMember(program, _folder.Combine(name));
        server.Start();
        await server.UntilReadyAsync();
        return server;
    }

    /// <summary>The heap limit is hexadecimal. A native program ignores it if it begins with 0x.</summary>
    private Task<string> CtlAsync(ServerProcess server, string words) =>
        ShellAsync(
            $"{_group?.Enter ?? "export DOTNET_GCHeapHardLimit=6000000"} && '{Checkout.Ctl}' {At(server)} {words}"
        );

    /// <summary>Runs commands that must succeed, and returns their standard error.</summary>
    private async Task<string> ShellAsync(string commands)
    {
        var result = await ChildProcess.RunAsync(
            "sh",
            ["-c", $"cd '{_folder.Path}' && {commands}"],
            limit: TimeSpan.FromMinutes(30)
        );
        result.ExitCode.Should().Be(0, $"{commands} printed {result.Output}{result.Errors}");
        return result.Errors;
    }
}
