using Google.Protobuf;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// This member's own state of each limit: a token bucket for its rate, and its refusals. It is kept by prefix, so it outlives
/// changes of the table. Any thread.
/// </summary>
internal sealed class LimitAccounts(TimeProvider time)
{
    /// <summary>
    /// The time between the answers to refused writes of one limit. A single refusal does not wait. Even steps keep the callers of
    /// a loop from coming back together, which would delay other tenants.
    /// </summary>
    public static readonly TimeSpan RefusalInterval = TimeSpan.FromMilliseconds(10);

    /// <summary>The maximum pause of a refusal. It is well below the usual time limits of clients and of a stopping server.</summary>
    public static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(1);

    /// <summary>How long a prefix counts as full after a refusal. Longer than a pause, so that a loop keeps it full.</summary>
    private static readonly TimeSpan FullFor = 5 * PauseMax;

    private readonly Lock _lock = new();
    private readonly Dictionary<ByteString, Account> _accounts = [];
    private readonly long _started = time.GetTimestamp();
    private volatile LimitTable _table = LimitTable.Empty;

    private TimeSpan Now => time.GetElapsedTime(_started);

    /// <summary>Drops the accounts of removed limits.</summary>
    public void Follow(LimitTable table)
    {
        if (table == _table)
            return;
        lock (_lock)
        {
            _table = table;
            foreach (var prefix in _accounts.Keys)
            {
                if (table.Find(prefix.Span) is null)
                    _accounts.Remove(prefix);
            }
        }
    }

    /// <summary>Takes tokens from all buckets or from none. Returns a limit that has too few, or null.</summary>
    public PrefixLimit? Take(Dictionary<PrefixLimit, int> puts)
    {
        lock (_lock)
        {
            var now = Now;
            foreach (var (limit, count) in puts)
            {
                // A full bucket admits a transaction that is larger than the bucket. Later writes wait until the debt is paid.
                if (limit.WritesPerSecond > 0 && Of(limit).Refill(limit.WritesPerSecond, now) < Math.Min(count, limit.WritesPerSecond))
                    return limit;
            }

            foreach (var (limit, count) in puts)
                Of(limit).Tokens -= limit.WritesPerSecond > 0 ? count : 0;
            return null;
        }
    }

    /// <summary>True if one of the limits has recently refused a write for its keys or bytes.</summary>
    public bool IsAnyFull(Dictionary<PrefixLimit, int> puts)
    {
        lock (_lock)
        {
            foreach (var (limit, _) in puts)
            {
                if (Of(limit).FullUntil > Now)
                    return true;
            }

            return false;
        }
    }

    /// <summary>Counts a refusal, and returns how long its answer should wait.</summary>
    public TimeSpan OnRefused(PrefixLimit limit, LimitKind kind)
    {
        lock (_lock)
        {
            var (account, now) = (Of(limit), Now);
            account.Refusals[(int)kind]++;
            if (kind != LimitKind.Rate)
                account.FullUntil = now + FullFor;
            var pause = account.NextRefusal > now ? account.NextRefusal - now : TimeSpan.Zero;
            // All steps are taken. Further callers are spread at random.
            if (pause > PauseMax)
                return PauseMax * (0.5 + (Random.Shared.NextDouble() / 2));
            account.NextRefusal = now + pause + RefusalInterval;
            return pause;
        }
    }

    public long Refusals(PrefixLimit limit, LimitKind kind)
    {
        lock (_lock)
            return _accounts.GetValueOrDefault(limit.Prefix)?.Refusals[(int)kind] ?? 0;
    }

    private Account Of(PrefixLimit limit) => _accounts.GetValueOrDefault(limit.Prefix) ?? (_accounts[limit.Prefix] = new Account());

    private sealed class Account
    {
        private TimeSpan _filled;

        /// <summary>A new bucket is full.</summary>
        public double Tokens { get; set; } = double.PositiveInfinity;

        public TimeSpan FullUntil { get; set; }

        public TimeSpan NextRefusal { get; set; }

        public long[] Refusals { get; } = new long[(int)LimitKind.Rate + 1];

        /// <summary>The bucket holds the writes of one second.</summary>
        public double Refill(long perSecond, TimeSpan now)
        {
            Tokens = Math.Min(perSecond, Tokens + ((now - _filled).TotalSeconds * perSecond));
            _filled = now;
            return Tokens;
        }
    }
}
