using System.Diagnostics;
using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>A warmed-up member process on which the memory and processor cost of floods is measured.</summary>
internal sealed class FloodedMember : IDisposable
{
    public const string Range = GrpcPaths.Range;
    public const string Put = GrpcPaths.Put;
    public const string Watch = GrpcPaths.Watch;

    private readonly TestFolder _folder = new();

    private FloodedMember() => Server = ServerProcess.OneMember(Checkout.Server, _folder.Combine("data"));

    public ServerProcess Server { get; }

    public ProcessFigures Figures => ProcessFigures.Of(Server.Process.Id);

    public static async Task<FloodedMember> StartAsync()
    {
        var member = new FloodedMember();
        member.Server.Start();
        await member.Server.UntilReadyAsync();
        // Warm the member up, so that JIT compilation, pools and the first collections do not count as a flood's cost.
        using var wire = await Http2Wire.ConnectAsync(member.Server.ClientPort);
        await wire.SendAsync(Http2Wire.Hello);
        for (var stream = 1; stream < 1000; stream += 2)
        {
            await wire.SendAsync(
                Http2Wire.Call(stream, Put, new PutRequest { Key = Bytes("key"), Value = Bytes("value") }.ToByteArray())
            );
            await wire.UntilAnsweredAsync(stream);
        }

        return member;
    }

    public static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    public static byte[] RangeOfKey { get; } = new RangeRequest { Key = Bytes("key") }.ToByteArray();

    /// <summary>
    /// Runs a flood while a normal client calls repeatedly, on a thread that the flood cannot starve. The client makes
    /// a few more calls while the member still holds the flood's leftovers. Returns the measurements of the flood and
    /// the client.
    /// </summary>
    public async Task<Toll> MeasureAsync(ITestOutputHelper output, string name, Func<Task<long>> flood)
    {
        using var honest = new HonestClient(Server.ClientPort, () => Figures.ResidentBytes);
        var before = Figures;
        var started = Stopwatch.StartNew();
        var share = new MachineShare(Server.Process.Id);
        honest.Start();
        var frames = await flood();
        await honest.UntilCallsAsync(honest.Calls + 20);
        honest.Stop();
        var after = Figures;
        var peak = Math.Max(honest.PeakBytes, after.ResidentBytes);
        var toll = new Toll(
            frames,
            peak - before.ResidentBytes,
            after.Processor - before.Processor,
            started.Elapsed,
            honest.SlowestCall * share.Left,
            honest.Calls
        );
        output.WriteLine($"{name}: {toll}; {before.ResidentBytes >> 20} MiB before");
        return toll;
    }

    public void Dispose()
    {
        Server.Dispose();
        _folder.Dispose();
    }
}
