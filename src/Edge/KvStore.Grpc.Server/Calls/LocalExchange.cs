using System.IO.Pipelines;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace KvStore.Grpc.Server;

/// <summary>
/// The in-memory HTTP/2 stream of a <see cref="LocalChannel"/>: two pipes for the bodies, and the request features that
/// the middleware needs. The pipes are as small as a connection's window, which gives backpressure.
/// </summary>
internal sealed class LocalExchange
    : HttpResponseFeature,
        IRequestBodyPipeFeature,
        IHttpResponseBodyFeature,
        IHttpResponseTrailersFeature,
        IHttpRequestLifetimeFeature
{
    /// <summary>
    /// Memory for a large answer as a multiple of its size. The caller collects it from the pipe and converts it into
    /// text, in a buffer that grows by doubling.
    /// </summary>
    public const int CopiesOfAnswer = 4;

    private readonly Pipe _request = new();
    private readonly Pipe _response = new();
    private readonly TaskCompletionSource _begun = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _aborting;
    private readonly HttpContext _origin;
    private SharedBudget? _budget;

    /// <param name="origin">The request that causes the call.</param>
    /// <param name="cancellationToken">Ends the call.</param>
    public LocalExchange(HttpContext origin, CancellationToken cancellationToken)
    {
        _origin = origin;
        _aborting = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        RequestAborted = _aborting.Token;
    }

    /// <summary>The client's request that causes the call, directly or through other calls in memory.</summary>
    public HttpContext Origin => _origin.Features.Get<LocalExchange>()?.Origin ?? _origin;

    public PipeReader ResponseBody => _response.Reader;

    public PipeReader Reader => _request.Reader;

    public IHeaderDictionary Trailers { get; set; } = new HeaderDictionary();

    public override bool HasStarted => _begun.Task.IsCompleted;

    /// <summary>Completes when the headers of the answer exist: before its first message, or at its end.</summary>
    public Task Begun => _begun.Task;

    public PipeWriter Writer => _response.Writer;

    public CancellationToken RequestAborted { get; set; }

    // Unused: the middleware writes to the pipe.
    Stream IHttpResponseBodyFeature.Stream => Body;

    public Task StartAsync(CancellationToken cancellationToken = default)
    {
        _begun.TrySetResult();
        return Task.CompletedTask;
    }

    public Task CompleteAsync() => Task.CompletedTask;

    public void DisableBuffering() { }

    public Task SendFileAsync(string path, long offset, long? count, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException("a local call cannot send files");

    public void Abort() => _aborting.Cancel();

    /// <summary>The call's large answer. Its memory is counted until the answer has been passed on.</summary>
    public BudgetHold? Answer { get; private set; }

    /// <summary>Ends the original request, and with it the call.</summary>
    public void GiveUp() => _origin.Abort();

    /// <summary>Keeps the answer's memory counted after the end of the call.</summary>
    public void Keep(BudgetHold answer, SharedBudget budget)
    {
        Answer = answer;
        _budget = budget;
    }

    /// <summary>Passes the caller's messages to the handler until the caller ends its requests.</summary>
    public async Task TakeRequestAsync(HttpContent content)
    {
        try
        {
            await content.CopyToAsync(_request.Writer.AsStream(leaveOpen: true), RequestAborted).ConfigureAwait(false);
        }
        catch (Exception ended) when (ended is OperationCanceledException or HttpRequestException or IOException)
        {
            // The call ended before all requests were sent.
        }
        finally
        {
            await _request.Writer.CompleteAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Call this when the handler has ended and no longer reads or writes.</summary>
    public async ValueTask CompleteServerAsync()
    {
        _begun.TrySetResult();
        await _request.Reader.CompleteAsync().ConfigureAwait(false);
        await _response.Writer.CompleteAsync().ConfigureAwait(false);
    }

    /// <summary>
    /// Called when the caller needs no more data. If the handler still writes, it notices that the reader is gone.
    /// </summary>
    public ValueTask CompleteClientAsync() => _response.Reader.CompleteAsync();

    /// <summary>Called when both sides have ended.</summary>
    public void Release()
    {
        if (Answer is not null)
            _budget!.GiveBack(Answer);
        _aborting.Dispose();
    }
}
