using Google.Protobuf;
using KvStore.Protocol;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// This member's local state for each prefix limit: a token bucket per rate, and its refusals. It is keyed by prefix,
/// so it survives changes of the limit table. Thread-safe.
/// </summary>
internal sealed class LimitAccounts(TimeProvider time)
{
    /// <summary>
    /// The time between the answers to writes that one limit refuses; a single refusal is not delayed. Even spacing
    /// keeps the refused clients from all retrying at once, which would delay other tenants.
    /// </summary>
    public static readonly TimeSpan RefusalInterval = TimeSpan.FromMilliseconds(10);

    /// <summary>
    /// The longest delay of a refusal: well below the usual timeouts of clients and of a stopping server.
    /// </summary>
    public static readonly TimeSpan DelayMax = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How long a prefix counts as full after a refusal. It exceeds the longest delay, so a retry loop keeps the prefix
    /// full.
    /// </summary>
    private static readonly TimeSpan _fullFor = 5 * DelayMax;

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

    /// <summary>
    /// Takes tokens from all buckets or from none. Returns the error of a rate that has too few, or null.
    /// </summary>
    public EtcdError? Take(Dictionary<PrefixLimit, PutCost> puts)
    {
        lock (_lock)
        {
            var now = Now;
            foreach (var (limit, cost) in puts)
            {
                var account = Of(limit);
                if (!account.Writes.Admits(cost.Writes, limit.WritesPerSecond, now))
                    return LimitErrors.TooFast(limit);
                if (!account.Bytes.Admits(cost.Bytes, limit.BytesPerSecond, now))
                    return LimitErrors.TooManyBytesPerSecond(limit);
            }

            foreach (var (limit, cost) in puts)
            {
                var account = Of(limit);
                account.Writes.Take(cost.Writes, limit.WritesPerSecond);
                account.Bytes.Take(cost.Bytes, limit.BytesPerSecond);
            }

            return null;
        }
    }

    /// <summary>True if one of the limits recently refused a write for too many keys or bytes.</summary>
    public bool IsAnyFull(Dictionary<PrefixLimit, PutCost> puts)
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
            var account = Of(limit);
            var now = Now;
            account.Refusals[(int)kind]++;
            if (kind is LimitKind.Keys or LimitKind.Bytes)
                account.FullUntil = now + _fullFor;
            var delay = account.NextRefusal > now ? account.NextRefusal - now : TimeSpan.Zero;
            // All evenly spaced slots are taken, so delay this refusal by a random time.
            if (delay > DelayMax)
                return DelayMax * (0.5 + (Random.Shared.NextDouble() / 2));
            account.NextRefusal = now + delay + RefusalInterval;
            return delay;
        }
    }

    public long Refusals(PrefixLimit limit, LimitKind kind)
    {
        lock (_lock)
            return _accounts.GetValueOrDefault(limit.Prefix)?.Refusals[(int)kind] ?? 0;
    }

    private Account Of(PrefixLimit limit) =>
        _accounts.GetValueOrDefault(limit.Prefix) ?? (_accounts[limit.Prefix] = new Account());

    private sealed class Account
    {
        public Bucket Writes { get; } = new();

        public Bucket Bytes { get; } = new();

        public TimeSpan FullUntil { get; set; }

        public TimeSpan NextRefusal { get; set; }

        public long[] Refusals { get; } = new long[(int)LimitKind.ByteRate + 1];
    }

    /// <summary>A token bucket that holds one second of its rate, and starts full. A rate of 0 is unlimited.</summary>
    private sealed class Bucket
    {
        private double _tokens = double.PositiveInfinity;
        private TimeSpan _filled;

        /// <summary>
        /// True if the bucket has enough tokens. A full bucket also admits a larger write; later writes are refused
        /// until that debt is paid.
        /// </summary>
        public bool Admits(long cost, long perSecond, TimeSpan now)
        {
            if (perSecond == 0)
                return true;
            _tokens = Math.Min(perSecond, _tokens + ((now - _filled).TotalSeconds * perSecond));
            _filled = now;
            return _tokens >= Math.Min(cost, perSecond);
        }

        public void Take(long cost, long perSecond) => _tokens -= perSecond == 0 ? 0 : cost;
    }
}
