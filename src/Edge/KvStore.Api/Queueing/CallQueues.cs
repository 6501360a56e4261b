using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.Protocol.Tops;

namespace KvStore.Api;

/// <summary>The queues in which calls wait for their turn (ADR 0076), and who waits in them. Thread-safe.</summary>
internal sealed class CallQueues(WriteAdmission writes, ApiOptions options, CallerSecurity security)
{
    /// <summary>
    /// Queries of leases may take an eighth of the streams of the connection to the leader, because renewals need that
    /// connection, too.
    /// </summary>
    public const int LeaseQueriesMax = 512;

    /// <summary>
    /// A read holds a permit while it uses the store. It may block a pool thread on the disk, so without the limit, a
    /// hung store would stop all calls, health checks and peers.
    /// </summary>
    public FairPermits Reads { get; } =
        new(options.DiskReadsMax, Overload.Reads, options) { WaitMax = options.RequestTimeout };

    /// <summary>See <see cref="ListPermit"/>. As in etcd, only the caller's deadline limits a list's time.</summary>
    public FairPermits Lists { get; } = new(options.ListsMax, Overload.Reads, options) { TimeoutShare = 7.0 / 8 };

    /// <summary>Limits the passwords that are checked at once. Only the caller's deadline limits the wait.</summary>
    public FairPermits Logins { get; } =
        new(security.PasswordsAtOnceMax, Overload.Passwords, options) { TimeoutShare = QueuedWrite.TimeoutShare };

    /// <summary>Limits the queries of a lease's remaining time that go to the leader at once.</summary>
    public FairPermits LeaseQueries { get; } =
        new(LeaseQueriesMax, Overload.Reads, options) { WaitMax = options.RequestTimeout };

    /// <summary>See <see cref="IRequestTurnstile"/>. The <see cref="RequestBudget"/> counts the refusals.</summary>
    public FairPermits LargeRequests { get; } =
        new(count: 1, Overload.Requests, options) { CountsRefusals = false, WaitMax = RequestBudget.WaitMax };

    /// <summary>The rows for `kvctl top`, with most calls first.</summary>
    public IEnumerable<WaitingRow> Rows() =>
        from queue in Waiting()
        from client in queue.Clients
        orderby client.Calls descending
        select new WaitingRow
        {
            Queue = queue.Name,
            Client = client.Name.Address,
            User = client.Name.User,
            Calls = client.Calls,
            LongestWaitMicros = (long)client.LongestWait.TotalMicroseconds,
        };

    public void WriteTo(PrometheusText text)
    {
        var queues = Array.ConvertAll(Waiting(), static queue =>
            (Label: PrometheusText.Label("queue", queue.Name), queue.Clients)
        );
        text.Family(MetricTable.QueueCalls);
        foreach (var (label, clients) in queues)
            text.Sample(label, clients.Sum(static client => client.Calls));
        text.Family(MetricTable.QueueLongestWaitSeconds);
        foreach (var (label, clients) in queues)
            text.Sample(label, clients.DefaultIfEmpty().Max(static client => client.LongestWait.TotalSeconds));
        text.Family(MetricTable.QueueBusiestClientCalls);
        foreach (var (label, clients) in queues.Where(static queue => queue.Clients.Count > 0))
        {
            var busiest = clients.MaxBy(static client => client.Calls);
            text.Sample($"{PrometheusText.Label("client", busiest.Name.Address)},{label}", busiest.Calls);
        }

        text.Only(MetricTable.WriteWindowBytes, writes.WindowBytes);
    }

    private (string Name, List<WaitingClient> Clients)[] Waiting() =>
        [
            ("writes", writes.Clients()),
            ("reads", Reads.Clients()),
            ("lists", Lists.Clients()),
            ("logins", Logins.Clients()),
            ("lease queries", LeaseQueries.Clients()),
            ("large requests", LargeRequests.Clients()),
        ];
}
