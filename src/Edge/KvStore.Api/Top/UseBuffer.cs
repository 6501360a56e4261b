using System.Runtime.InteropServices;

namespace KvStore.Api;

/// <summary>
/// Records recent key accesses ("uses") in bounded memory (ADR 0034). Each processor appends to its own block. When
/// memory is full, the oldest block is reused, so the buffer is complete from some moment on. Thread-safe.
/// </summary>
/// <remarks>
/// A record is a <see cref="UseHead"/>, then the bytes of the client's address, of the user's name and of the key.
/// </remarks>
internal sealed class UseBuffer
{
    /// <summary>A block holds about 300 records, so the shared lock is rarely taken.</summary>
    private const int BlockBytes = 16 * 1024;

    /// <summary>Must be a power of two. With more processors than this, some share a stripe.</summary>
    private const int Stripes = 16;

    private readonly Stripe[] _stripes = [.. Enumerable.Range(0, Stripes).Select(static _ => new Stripe())];
    private readonly Lock _lock = new();
    private readonly Queue<Block> _full = [];
    private readonly int _blocksMax;
    private readonly long _ageMax;
    private long _completeFrom;
    private int _readers;

    public UseBuffer(int bytesMax, TimeProvider time)
    {
        _blocksMax = Math.Max(1, (bytesMax / BlockBytes) - Stripes);
        _ageMax = TopOptions.WindowSecondsMax * time.TimestampFrequency;
        _completeFrom = time.GetTimestamp();
    }

    public void Add(
        long time,
        UseKinds kinds,
        long bytes,
        ReadOnlySpan<byte> client,
        ReadOnlySpan<byte> user,
        ReadOnlySpan<byte> key
    )
    {
        key = key[..Math.Min(key.Length, TopOptions.NameBytesMax)];
        var head = new UseHead(
            time,
            (uint)Math.Min(bytes, uint.MaxValue),
            kinds,
            (byte)client.Length,
            (byte)user.Length,
            (byte)key.Length
        );
        var stripe = _stripes[Thread.GetCurrentProcessorId() & (Stripes - 1)];
        lock (stripe.Lock)
        {
            var block =
                stripe.Open is { } open && open.Length + head.RecordBytes <= BlockBytes ? open : Renew(stripe, time);
            var record = block.Bytes.AsSpan(block.Length);
            MemoryMarshal.Write(record, in head);
            client.CopyTo(record[UseHead.Size..]);
            user.CopyTo(record[head.UserStart..]);
            key.CopyTo(record[head.KeyStart..]);
            block.Newest = Math.Max(block.Newest, time);
            block.Length += head.RecordBytes;
        }
    }

    /// <summary>
    /// Returns blocks of records, which stay unchanged until <see cref="EndRead"/>. They may also have older records.
    /// </summary>
    /// <param name="from">The earliest time that is needed. Raised to the time from which no record is missing.</param>
    public List<ReadOnlyMemory<byte>> BeginRead(ref long from)
    {
        lock (_lock)
        {
            from = Math.Max(from, _completeFrom);
            var earliest = from;
            List<ReadOnlyMemory<byte>> blocks =
            [
                .. _full
                    .Where(block => block.Newest >= earliest)
                    .Concat(_stripes.Select(static stripe => stripe.Open).OfType<Block>())
                    .Select(static block => new ReadOnlyMemory<byte>(block.Bytes, 0, block.Length)),
            ];
            _readers++;
            return blocks;
        }
    }

    public void EndRead()
    {
        lock (_lock)
            _readers--;
    }

    private Block Renew(Stripe stripe, long now)
    {
        lock (_lock)
        {
            if (stripe.Open is { } filled)
                _full.Enqueue(filled);
            if (!_full.TryPeek(out var oldest) || (_full.Count <= _blocksMax && now - oldest.Newest <= _ageMax))
            {
                stripe.Open = new Block();
                return stripe.Open;
            }
            _full.Dequeue();
            _completeFrom = Math.Max(_completeFrom, oldest.Newest + 1);
            oldest.Length = 0;
            stripe.Open = _readers == 0 ? oldest : new Block();
            return stripe.Open;
        }
    }

    private sealed class Stripe
    {
        public Lock Lock { get; } = new();

        /// <summary>
        /// The block being filled. It changes under both the stripe's and the buffer's lock, so either suffices to read
        /// it.
        /// </summary>
        public Block? Open { get; set; }
    }

    private sealed class Block
    {
        /// <summary>Pinned, so that the garbage collector does not copy it between generations.</summary>
        public byte[] Bytes { get; } = GC.AllocateUninitializedArray<byte>(BlockBytes, pinned: true);

        /// <summary>Advanced after a record is written, so readers see only whole records.</summary>
        public int Length
        {
            get => Volatile.Read(ref field);
            set => Volatile.Write(ref field, value);
        }

        public long Newest { get; set; }
    }
}

/// <summary>The part of a record that has a fixed size.</summary>
[StructLayout(LayoutKind.Sequential)]
internal readonly record struct UseHead(
    long Time,
    uint Bytes,
    UseKinds Kinds,
    byte ClientLength,
    byte UserLength,
    byte KeyLength
)
{
    public const int Size = 16;

    public int UserStart => Size + ClientLength;

    public int KeyStart => UserStart + UserLength;

    public int RecordBytes => KeyStart + KeyLength;
}

/// <summary>
/// The counters that a recorded use (one access to a key) increments. Of a call's uses, only the first increments Call
/// or Error.
/// </summary>
[Flags]
internal enum UseKinds : byte
{
    None = 0,
    Call = 1,
    Error = 2,
    Write = 4,
    Read = 8,
    Watcher = 16,
    NewWatcher = 32,
}
