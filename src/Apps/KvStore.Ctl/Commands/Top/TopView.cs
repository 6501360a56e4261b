using KvStore.Grpc;

namespace KvStore.Ctl;

/// <summary>
/// The live view of `top`. It handles keystrokes while a member is slow, and survives an outage of the cluster.
/// </summary>
internal sealed class TopView(Invocation call, TopGatherer gatherer, TopReport first, TimeSpan interval)
{
    private TopReport _report = first;
    private string _problem = "";

    public async Task RunAsync()
    {
        using var screen = new FullScreen(call.Environment);
        var query = _report.Query;
        var pause = interval;
        var key = screen.NextKeyAsync(call.Stopping);
        while (true)
        {
            using var outdated = CancellationTokenSource.CreateLinkedTokenSource(call.Stopping);
            var asked = query;
            var reading = ReadAsync(query, pause, outdated.Token);
            Draw(screen, query);
            while (query == asked && await Task.WhenAny(key, reading) == key)
            {
                query = After(await key, asked);
                key = screen.NextKeyAsync(call.Stopping);
                Draw(screen, asked);
            }

            await outdated.CancelAsync();
            await reading;
            call.Stopping.ThrowIfCancellationRequested();
            if (query is null)
                return;
            pause = query == asked ? interval : TimeSpan.Zero;
        }
    }

    /// <summary>The query after a keystroke; null to quit.</summary>
    private static TopQuery? After(char key, TopQuery query) =>
        key switch
        {
            'q' or 'Q' => null,
            's' => query with
            {
                Sort = TopQuery.Sorts[(Array.IndexOf(TopQuery.Sorts, query.Sort) + 1) % TopQuery.Sorts.Length],
            },
            '+' => query with { Depth = Math.Min(query.Depth + 1, TopQuery.DepthMax) },
            '-' => query with { Depth = Math.Max(query.Depth - 1, 1) },
            _ => query,
        };

    private async Task ReadAsync(TopQuery query, TimeSpan pause, CancellationToken outdated)
    {
        try
        {
            await Task.Delay(pause, call.Environment.Time, outdated);
            _report = await gatherer.GatherAsync(query, outdated);
            _problem = "";
        }
        catch (Exception failed) when (failed is GrpcException or CtlException or OperationCanceledException)
        {
            if (!outdated.IsCancellationRequested)
                _problem = "These figures are old: " + TopText.Printable(failed.Message);
        }
    }

    private void Draw(FullScreen screen, TopQuery query)
    {
        var (width, height) = FullScreen.Size;
        var status = _problem.Length > 0 ? _problem : $"q: quit   s: sort ({query.Sort})   + -: depth ({query.Depth})";
        screen.Draw([status, .. TopText.Lines(_report, width, height - 1)]);
    }
}
