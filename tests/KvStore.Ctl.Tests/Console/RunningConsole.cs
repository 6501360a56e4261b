using System.Net;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace KvStore.Ctl.Tests;

/// <summary>Runs `kvctl console` in the test's process, and calls its API as the web page does.</summary>
internal sealed class RunningConsole : IAsyncDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private Task<ExitCode> _run = null!;

    public HttpClient Http { get; } = new(new SocketsHttpHandler { UseProxy = false });

    public static async Task<RunningConsole> StartAsync(string endpoint, params string[] flags)
    {
        var console = new RunningConsole();
        var run = new CtlRun();
        var output = new FirstText();
        List<string> words =
        [
            "console",
            "--endpoints",
            endpoint,
            "--command-timeout=1m",
            "--dial-timeout=1m",
            "--keepalive-time=0",
            .. flags,
        ];
        console._run = Ctl.Program.RunAsync(words, run.Environment with { Output = output }, console._stopping.Token);
        (await Task.WhenAny(output.Written.Task, console._run)).Should().BeSameAs(output.Written.Task, run.Errors);
        var address = (await output.Written.Task).Trim().Split("#token=");
        console.Http.BaseAddress = new Uri(address[0]);
        console.Http.DefaultRequestHeaders.Authorization = new("Bearer", address[1]);
        // HttpListener closes idle connections, which would race with the next request of a test that was held up.
        console.Http.DefaultRequestHeaders.ConnectionClose = true;
        return console;
    }

    public static string Base64(string bytes) => Convert.ToBase64String(Encoding.Latin1.GetBytes(bytes));

    public static string Bytes(JsonNode? base64) =>
        Encoding.Latin1.GetString(Convert.FromBase64String((string)base64!));

    /// <summary>Builds an API request. A string body is sent unchanged, and any other body as JSON.</summary>
    public static HttpRequestMessage Request(string name, object body) =>
        new(HttpMethod.Post, "api/" + name)
        {
            Content = new StringContent(body as string ?? JsonSerializer.Serialize(body)),
        };

    public async Task<JsonNode> CallAsync(string name, object body, HttpStatusCode expected = HttpStatusCode.OK)
    {
        using var response = await Http.SendAsync(Request(name, body));
        var answer = JsonNode.Parse(await response.Content.ReadAsStringAsync())!;
        response.StatusCode.Should().Be(expected, (string?)answer["error"]);
        return answer;
    }

    /// <summary>
    /// Returns all JSON lines of a streamed response, such as that of a search or a size measurement.
    /// </summary>
    public async Task<List<JsonNode>> LinesAsync(string name, object body)
    {
        using var response = await Http.SendAsync(Request(name, body));
        var text = await response.Content.ReadAsStringAsync();
        response.StatusCode.Should().Be(HttpStatusCode.OK, text);
        return [.. text.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => JsonNode.Parse(line)!)];
    }

    public async ValueTask DisposeAsync()
    {
        Http.Dispose();
        await _stopping.CancelAsync();
        (await _run).Should().Be(ExitCode.Interrupted);
        _stopping.Dispose();
    }

    private sealed class FirstText : TextWriter
    {
        public TaskCompletionSource<string> Written { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public override Encoding Encoding => Encoding.Latin1;

        public override void Write(string? value) => Written.TrySetResult(value!);
    }
}
