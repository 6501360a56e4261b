using System.Diagnostics;
using KvStore.Client;
using KvStore.Testing;
using KvStore.TestServer;

namespace KvStore.Benchmarks;

/// <summary>
/// `bench client`: the .NET clients against one member. They take short turns, so that a change in the machine's speed
/// affects all alike, and each figure is the median of its turns. Processor time and allocations are those of this
/// process, without the member's.
/// </summary>
internal static class ClientRun
{
    private const int Rounds = 61;

    /// <summary>Rounds that do not count, in which the JIT compiler optimizes the code.</summary>
    private const int WarmRounds = 25;

    private const int Watches = 20;

    private static readonly TimeSpan Turn = TimeSpan.FromMilliseconds(70);
    private static readonly string Value = new('v', 256);

    public static async Task<int> RunAsync(string program)
    {
        foreach (var line in Machine.Lines())
            Console.WriteLine(line);
        await MeasureTestServerAsync();

        using var folder = new TestFolder();
        using var server = ServerProcess.OneMember(program, folder.Combine("data"), "--unsafe-no-fsync");
        server.Start();
        await server.UntilReadyAsync();
        var url = "http://" + server.Endpoint;
        using var own = new OwnContender(url);
        using var bare = new BareContender(url, TimeSpan.FromSeconds(30));
        using var unlimited = new BareContender(url, limit: null);
        using var other = new DotnetEtcdContender(url);
        IContender[] contenders = [own, bare, unlimited, other];
        await own.PutAsync("key", Value);

        Console.WriteLine(
            $"\n| Load | Figure | {string.Join(" | ", contenders.Select(static each => each.Name))} | {own.Name} ÷ {bare.Name} |\n|---|---|--:|--:|--:|--:|--:|"
        );
        await CompareAsync("get, 100 callers", contenders, each => CallAsync(100, () => each.GetAsync("key")));
        await CompareAsync("get, 1 caller", contenders, each => CallAsync(1, () => each.GetAsync("key")));
        await CompareAsync("put, 100 callers", contenders, each => CallAsync(100, () => each.PutAsync("key", Value)));
        await CompareAsync("put, 1 caller", contenders, each => CallAsync(1, () => each.PutAsync("key", Value)));
        await CompareWatchesAsync(contenders, url);
        return 0;
    }

    private static async Task MeasureTestServerAsync()
    {
        var millis = new List<double>();
        for (var start = 0; start <= Rounds; start++)
        {
            var started = Stopwatch.GetTimestamp();
            await using var server = await KvStoreTestServer.StartAsync();
            using var client = new KvClient(server.Endpoint);
            await client.Kv.PutAsync("key", Value);
            millis.Add(Stopwatch.GetElapsedTime(started).TotalMilliseconds);
        }

        Console.WriteLine(
            $"\nKvStore.TestServer, start and first put: first {millis[0]:F0} ms, then median {Median.Of(millis[1..]):F0} ms, maximum {millis[1..].Max():F0} ms"
        );
    }

    /// <summary>
    /// The same writer changes a key one put at a time, so nearly every event is a message of its own: the worst case
    /// for a client.
    /// </summary>
    private static async Task CompareWatchesAsync(IContender[] contenders, string url)
    {
        using var writer = new BareContender(url, limit: null);
        using var ending = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        using var arrived = new SemaphoreSlim(0);
        long missing = 0;
        void OnEvents(int count)
        {
            if (count > 0 && Interlocked.Add(ref missing, -count) == 0)
                arrived.Release();
        }

        string KeyOf(IContender contender) => $"watched/{Array.IndexOf(contenders, contender)}";
        foreach (var contender in contenders.SelectMany(static each => Enumerable.Repeat(each, Watches)))
            await contender.WatchAsync(KeyOf(contender), OnEvents, ending.Token);
        await CompareAsync($"events, {Watches} watches", contenders, async each =>
        {
            var key = KeyOf(each);
            var events = Watches * await CallAsync(1, () => writer.PutAsync(key, Value));
            if (Interlocked.Add(ref missing, events) != 0)
                await arrived.WaitAsync(ending.Token);
            return events;
        });
        await ending.CancelAsync();
    }

    private static async Task<long> CallAsync(int callers, Func<Task> call)
    {
        var started = Stopwatch.GetTimestamp();
        var counts = await Task.WhenAll(
            Enumerable
                .Range(0, callers)
                .Select(async _ =>
                {
                    long calls = 0;
                    for (; calls == 0 || Stopwatch.GetElapsedTime(started) < Turn; calls++)
                        await call();
                    return calls;
                })
        );
        return counts.Sum();
    }

    private static async Task CompareAsync(string load, IContender[] contenders, Func<IContender, Task<long>> run)
    {
        var samples = Array.ConvertAll(contenders, static _ => new List<Sample>());
        for (var round = 0; round < WarmRounds + Rounds; round++)
        {
            for (var turn = 0; turn < contenders.Length; turn++)
            {
                var next = (round + turn) % contenders.Length;
                samples[next].Add(await MeasureAsync(() => run(contenders[next])));
            }
        }

        void Print(string figure, Func<Sample, double> read)
        {
            var medians = Array.ConvertAll(samples, each => Median.Of(each.Skip(WarmRounds).Select(read)));
            var cells = medians.Select(static median => median < 1000 ? $"{median:N1}" : $"{median:N0}");
            Console.WriteLine($"| {load} | {figure} | {string.Join(" | ", cells)} | {medians[0] / medians[1]:F2} |");
        }

        Print("per second", static sample => sample.PerSecond);
        Print("processor, µs", static sample => sample.ProcessorMicros);
        Print("allocated bytes", static sample => sample.Bytes);
    }

    private static async Task<Sample> MeasureAsync(Func<Task<long>> run)
    {
        var bytes = GC.GetTotalAllocatedBytes(precise: true);
        var processor = Environment.CpuUsage.TotalTime;
        var started = Stopwatch.GetTimestamp();
        double count = await run();
        return new Sample(
            count / Stopwatch.GetElapsedTime(started).TotalSeconds,
            (Environment.CpuUsage.TotalTime - processor).TotalMicroseconds / count,
            (GC.GetTotalAllocatedBytes(precise: true) - bytes) / count
        );
    }

    private readonly record struct Sample(double PerSecond, double ProcessorMicros, double Bytes);
}
