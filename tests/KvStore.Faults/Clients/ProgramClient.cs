using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;

namespace KvStore.Faults;

/// <summary>
/// Drives a client library in another language through a child program, so that the workload and its recording are
/// written only once. Messages are protobuf in base64, and the program prints "ready" first.
/// <code>
/// to the program:    ID METHOD MILLISECONDS REQUEST  |  ID Cancel
/// from the program:  ID answer RESPONSE  |  ID event WATCH_RESPONSE  |  ID error CODE TEXT
/// </code>
/// </summary>
internal abstract class ProgramClient : RealClient
{
    /// <summary>The child program needs a timeout for every call. No watch of the workload lasts this long.</summary>
    private static readonly TimeSpan _watchTimeout = TimeSpan.FromHours(1);

    private readonly Process _process;
    private readonly ConcurrentDictionary<long, OpenCall> _open = [];
    private readonly TaskCompletionSource _ready = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Lock _lock = new();
    private long _lastId;

    protected ProgramClient(string name, string program, IEnumerable<string> arguments)
        : base(name)
    {
        _process = Process.Start(
            new ProcessStartInfo(program, arguments) { RedirectStandardInput = true, RedirectStandardOutput = true }
        )!;
        new Thread(ReadAnswers) { IsBackground = true, Name = name }.Start();
    }

    public Task Ready => _ready.Task;

    /// <summary>A task that fails when the child program exits, which it must never do by itself.</summary>
    public Task Ended => _ended.Task;

    public override async Task<IMessage> CallAsync(Method method, IMessage request, TimeSpan timeout) =>
        method.ResponseParser().ParseFrom(await SendAsync(method.ToString(), request.ToByteArray(), timeout));

    public override Task WatchAsync(
        WatchCreateRequest request,
        Action<WatchResponse> onResponse,
        CancellationToken stop
    ) =>
        SendAsync("Watch", new WatchRequest { CreateRequest = request }.ToByteArray(), _watchTimeout, onResponse, stop);

    public override void Dispose()
    {
        _process.Kill();
        _process.WaitForExit();
    }

    protected async Task<byte[]> SendAsync(
        string method,
        byte[] request,
        TimeSpan timeout,
        Action<WatchResponse>? onEvent = null,
        CancellationToken stop = default
    )
    {
        var id = Interlocked.Increment(ref _lastId);
        var call = new OpenCall(onEvent);
        _open[id] = call;
        Write($"{id} {method} {(long)timeout.TotalMilliseconds} {Convert.ToBase64String(request)}");
        await using var cancelling = stop.Register(() => Write($"{id} Cancel"));
        return await call.Answer.Task;
    }

    private void Write(string line)
    {
        lock (_lock)
            _process.StandardInput.WriteLine(line);
    }

    private void ReadAnswers()
    {
        if (_process.StandardOutput.ReadLine() == "ready")
            _ready.SetResult();
        while (_process.StandardOutput.ReadLine()?.Split(' ', 4) is [var idText, var kind, var first, .. var rest])
        {
            var id = long.Parse(idText, CultureInfo.InvariantCulture);
            if (kind == "event")
            {
                _open[id].OnEvent!(WatchResponse.Parser.ParseFrom(Convert.FromBase64String(first)));
                continue;
            }

            _open.Remove(id, out var call);
            if (kind == "answer")
                call!.Answer.SetResult(Convert.FromBase64String(first));
            else
                call!.Answer.SetException(new GrpcException(Enum.Parse<StatusCode>(first), rest[0]));
        }

        var ended = new InvalidOperationException($"the program of the client {Name} has ended");
        _ready.TrySetException(ended);
        _ended.SetException(ended);
    }

    private sealed record OpenCall(Action<WatchResponse>? OnEvent)
    {
        public TaskCompletionSource<byte[]> Answer { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
