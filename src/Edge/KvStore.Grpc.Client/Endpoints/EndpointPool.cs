namespace KvStore.Grpc.Client;

/// <summary>The endpoints of a channel, used in turn. Thread-safe.</summary>
internal sealed class EndpointPool : IDisposable
{
    /// <summary>
    /// If an endpoint takes longer than this to connect, the next one is tried in parallel (RFC 8305 section 5: 250
    /// ms).
    /// </summary>
    private static readonly TimeSpan _headStart = TimeSpan.FromMilliseconds(250);

    private readonly Endpoint[] _endpoints;
    private readonly TimeProvider _time;

    // Starts at random, so that many clients that make one call each do not all use the same server.
    private uint _turn = (uint)Random.Shared.Next();

    public EndpointPool(IReadOnlyList<EndpointName> endpoints, GrpcChannelOptions options)
    {
        if (endpoints.Count == 0)
            throw new ArgumentException("a channel needs an endpoint", nameof(endpoints));
        _endpoints = new Endpoint[endpoints.Count];
        for (var i = 0; i < _endpoints.Length; i++)
            _endpoints[i] = new Endpoint(endpoints[i], options, _endpoints);
        Names = [.. endpoints.Select(name => name.Text)];
        _time = options.Time;
    }

    public IReadOnlyList<string> Names { get; }

    public int Count => _endpoints.Length;

    /// <summary>
    /// The next endpoint that is not silent, and not paused after a failed connection. If all are paused, simply the
    /// next one.
    /// </summary>
    public Endpoint Next()
    {
        var start = Interlocked.Increment(ref _turn);
        for (var i = 0u; i < _endpoints.Length; i++)
        {
            var endpoint = _endpoints[(start + i) % _endpoints.Length];
            if (!endpoint.IsPausing)
                return endpoint;
        }

        return _endpoints[start % _endpoints.Length];
    }

    /// <summary>
    /// The next endpoint that is connected. Endpoints without a connection start connecting, to be ready for their next
    /// turn. Only if none is connected does the caller wait, for the first to connect. Throws
    /// <see cref="GrpcException"/> if no endpoint can be reached; nothing was sent then.
    /// </summary>
    public ValueTask<Endpoint> NextAsync(CancellationToken cancellationToken)
    {
        var next = Next();
        return next.IsReady ? ValueTask.FromResult(next) : OtherAsync(next, cancellationToken);
    }

    public void Dispose()
    {
        foreach (var endpoint in _endpoints)
            endpoint.Dispose();
    }

    /// <summary>As <see cref="NextAsync"/>, after <see cref="Next"/> returned an endpoint that is not ready.</summary>
    public ValueTask<Endpoint> OtherAsync(Endpoint next, CancellationToken cancellationToken)
    {
        var first = Array.IndexOf(_endpoints, next);
        var inTurn = _endpoints
            .Select((_, i) => _endpoints[(first + i) % _endpoints.Length])
            .OrderBy(endpoint => endpoint.IsPausing)
            .ToArray();
        if (inTurn.FirstOrDefault(endpoint => endpoint.IsReady && !endpoint.IsSilent) is not { } other)
            return FirstConnectedAsync(inTurn, cancellationToken);
        if (!next.IsPausing)
            _ = next.ConnectAsync().Exception; // observes the failure of an endpoint that is backing off
        return ValueTask.FromResult(other);
    }

    private async ValueTask<Endpoint> FirstConnectedAsync(Endpoint[] inTurn, CancellationToken cancellationToken)
    {
        var attempts = new List<Task<Endpoint>>(inTurn.Length);
        for (var begun = 0; ; )
        {
            if (begun < inTurn.Length)
            {
                attempts.Add(ConnectAsync(inTurn[begun++]));
                // Observe the exception, because at most one attempt is awaited.
                _ = attempts[^1]
                    .ContinueWith(
                        static task => task.Exception,
                        CancellationToken.None,
                        TaskContinuationOptions.OnlyOnFaulted,
                        TaskScheduler.Default
                    );
            }

            var patience = begun < inTurn.Length ? _headStart : Timeout.InfiniteTimeSpan;
            try
            {
                var ended = await Task.WhenAny(attempts)
                    .WaitAsync(patience, _time, cancellationToken)
                    .ConfigureAwait(false);
                if (ended.IsCompletedSuccessfully || (attempts.Count == 1 && begun == inTurn.Length))
                    return await ended.ConfigureAwait(false);
                attempts.Remove(ended);
            }
            catch (TimeoutException)
            {
                // Try the next endpoint in parallel.
            }
        }
    }

    private static async Task<Endpoint> ConnectAsync(Endpoint endpoint)
    {
        await endpoint.ConnectAsync().ConfigureAwait(false);
        return endpoint;
    }
}
