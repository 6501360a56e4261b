using System.Globalization;
using System.Text.RegularExpressions;
using Google.Protobuf;
using KvStore.Testing;

namespace KvStore.Benchmarks;

/// <summary>
/// nghttp2's load generator with a framed request body: so cheap that the server, not the client, is measured.
/// </summary>
/// <remarks>Its calls have a deadline, as those of most programs do.</remarks>
internal static partial class H2Load
{
    private static readonly (int Connections, int Streams) Many = (20, 25);
    private static readonly (int Connections, int Streams) Lone = (1, 1);

    private static string Folder =>
        Environment.GetEnvironmentVariable("KVSTORE_H2LOAD_DIR") ?? Path.Combine(Checkout.Root, ".cache/h2load");

    /// <summary>The unpacked program, or the machine's own.</summary>
    private static string Program()
    {
        foreach (var path in new[] { Path.Combine(Folder, "usr/bin/h2load"), "/usr/bin/h2load" })
        {
            if (File.Exists(path))
                return path;
        }

        throw new ArgumentException("this comparison needs h2load; install nghttp2-client");
    }

    /// <summary>The rate of one request, sent over and over to the first member, 500 at once.</summary>
    public static Task<Measurement> RateAsync(RowRun run, string path, IMessage request) =>
        RunAsync(run, path, request, Many);

    /// <summary>The rate of the same request, one after the other.</summary>
    public static Task<Measurement> LoneAsync(RowRun run, string path, IMessage request) =>
        RunAsync(run, path, request, Lone);

    private static async Task<Measurement> RunAsync(
        RowRun run,
        string path,
        IMessage request,
        (int Connections, int Streams) load
    )
    {
        var bodyFile = Path.Combine(run.Cluster.Folder, "body");
        WriteBody(bodyFile, request.ToByteArray());
        var url = $"http://{run.Cluster.Endpoints[0]}{path}";
        // A refused gRPC call is a success of HTTP, all that h2load knows of.
        var refused = await run.Cluster.RefusalsAsync();
        await OnceAsync(url, bodyFile, BenchmarkOptions.WarmUp, load);
        var cpu = new CpuMeter(run.Cluster);
        cpu.Note(begins: true);
        var output = await OnceAsync(url, bodyFile, run.Duration, load);
        cpu.Note(begins: false);
        var done = Number(Succeeded(), output);
        return new Measurement
        {
            Figure = done / (double)Seconds(run.Duration),
            CpuMicros = cpu.MicrosFor(done),
            Failures = Number(Failed(), output) + await run.Cluster.RefusalsAsync() - refused,
        }.WithPeaksOf(run.Cluster);
    }

    /// <summary>A request in its gRPC frame: no compression, length, message.</summary>
    private static void WriteBody(string path, byte[] message)
    {
        var frame = new byte[5 + message.Length];
        System.Buffers.Binary.BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(1), message.Length);
        message.CopyTo(frame, 5);
        File.WriteAllBytes(path, frame);
    }

    private static async Task<string> OnceAsync(
        string url,
        string bodyFile,
        TimeSpan duration,
        (int Connections, int Streams) load
    )
    {
        var environment = new Dictionary<string, string>
        {
            ["LD_LIBRARY_PATH"] = Path.Combine(Folder, "usr/lib/x86_64-linux-gnu"),
        };
        var result = await ChildProcess.RunAsync(
            Program(),
            [
                "-D",
                Seconds(duration).ToString(CultureInfo.InvariantCulture),
                "-c",
                load.Connections.ToString(CultureInfo.InvariantCulture),
                "-m",
                load.Streams.ToString(CultureInfo.InvariantCulture),
                "-t",
                "1",
                "-d",
                bodyFile,
                "-H",
                "content-type: application/grpc",
                "-H",
                "te: trailers",
                "-H",
                "grpc-timeout: 30S",
                url,
            ],
            environment: environment
        );
        return result.ExitCode == 0
            ? result.Output
            : throw new InvalidOperationException(result.Errors + result.Output);
    }

    // h2load counts in whole seconds.
    private static int Seconds(TimeSpan duration) => Math.Max(1, (int)Math.Round(duration.TotalSeconds));

    private static long Number(Regex line, string output) =>
        line.Match(output) is { Success: true } found
            ? long.Parse(found.Groups[1].Value, CultureInfo.InvariantCulture)
            : throw new InvalidOperationException($"h2load says nothing of what it did: {output}");

    [GeneratedRegex(@"(\d+) succeeded")]
    private static partial Regex Succeeded();

    [GeneratedRegex(@"(\d+) failed")]
    private static partial Regex Failed();
}
