using System.Collections.Concurrent;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;

namespace KvStore.Faults;

/// <summary>Makes calls with one client, and records each of them in the history.</summary>
internal sealed class Caller(RealClient client, HistoryFile history)
{
    private readonly ConcurrentDictionary<Method, long> _answers = [];

    public RealClient Client => client;

    /// <summary>The number of answers to calls of this method. For watches, counts the responses with events.</summary>
    public long AnswersOf(Method method) => _answers.GetValueOrDefault(method);

    /// <summary>Makes and records a call. Returns null if the call fails.</summary>
    public Task<T?> CallAsync<T>(Method method, IMessage request, TimeSpan timeout)
        where T : class, IMessage => WriteAsync<T>(method, _ => request, timeout);

    /// <summary>
    /// Makes and records a call whose request contains the call's number. Returns null if the call fails.
    /// </summary>
    public async Task<T?> WriteAsync<T>(Method method, Func<long, IMessage> requestOf, TimeSpan timeout)
        where T : class, IMessage
    {
        IMessage? request = null;
        var call = Ask(method, number => request = requestOf(number));
        try
        {
            var response = await Waits.ForAsync($"the end of call {call}", client.CallAsync(method, request!, timeout));
            Answer(call, method, response);
            return (T)response;
        }
        catch (GrpcException failure)
        {
            Fail(call, method, failure);
            return null;
        }
    }

    /// <summary>Records the start of a call, and returns its number.</summary>
    public long Ask(Method method, Func<long, IMessage> requestOf)
    {
        var call = history.NextCall();
        history.Add(call, client, Step.Asked, method, requestOf(call));
        return call;
    }

    public void Answer(long call, Method method, IMessage response)
    {
        history.Add(call, client, Step.Answered, method, response);
        Count(method);
    }

    public void Fail(long call, Method method, GrpcException failure) =>
        history.AddFailure(call, client, method, failure);

    /// <summary>Watches until the watch fails or is stopped.</summary>
    /// <param name="request">The watch request, which must have a start revision.</param>
    /// <param name="onReached">Gets the revision up to which the watch has delivered everything.</param>
    /// <param name="stop">Ends the watch without an exception.</param>
    public async Task WatchAsync(WatchCreateRequest request, Action<long> onReached, CancellationToken stop)
    {
        var call = history.NextCall();
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(stop);
        history.Add(call, client, Step.Asked, Method.Watch, request);
        try
        {
            await client.WatchAsync(request, OnResponse, ending.Token);
            history.AddFailure(
                call,
                client,
                Method.Watch,
                new GrpcException(StatusCode.Canceled, "the server has ended the watch")
            );
        }
        catch (GrpcException failure)
        {
            history.AddFailure(call, client, Method.Watch, failure);
        }

        void OnResponse(WatchResponse response)
        {
            history.Add(call, client, Step.Answered, Method.Watch, response);
            if (response.Canceled)
            {
                // A raw gRPC stream stays open after the server has cancelled its watch, so close it.
                ending.CancelAfter(TimeSpan.Zero);
            }
            else if (response.Events.Count > 0)
            {
                Count(Method.Watch);
                onReached(response.Events[^1].Kv.ModRevision);
            }
            else if (!response.Created)
            {
                onReached(response.Header.Revision);
            }
        }
    }

    private void Count(Method method) => _answers.AddOrUpdate(method, 1, static (_, count) => count + 1);
}
