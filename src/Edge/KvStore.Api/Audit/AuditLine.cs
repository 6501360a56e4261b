using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Unicode;

namespace KvStore.Api;

/// <summary>
/// Builds one line of the audit trail: a JSON object whose size is limited by that of the request. Each thread has one
/// builder, so it must finish a line before it begins the next.
/// </summary>
[SuppressMessage(
    "Design",
    "CA1001",
    Justification = "The JSON writer has only managed memory, and lives as long as its thread."
)]
internal sealed class AuditLine
{
    /// <summary>Longer keys and texts are truncated. A key may have megabytes, but those of Kubernetes fit.</summary>
    public const int TextBytesMax = 1024;

    /// <summary>Items per list: twice the default of --max-txn-ops.</summary>
    public const int ListItemsMax = 256;

    /// <summary>A list ends after the item that takes it above this size.</summary>
    public const int ListBytesMax = 64 * 1024;

    /// <summary>A thread reuses its builder unless the buffer has grown beyond this size.</summary>
    private const int KeptBytesMax = 4 * ListBytesMax;

    [ThreadStatic]
    private static AuditLine? _ofThread;

    private readonly ArrayBufferWriter<byte> _bytes = new();
    private readonly Utf8JsonWriter _json;
    private string _list = "";
    private long _listStart;
    private int _items;
    private int _omitted;
    private bool _isComplete;

    // This encoder escapes control characters, but not letters, so that grep finds a key as it is typed.
    private AuditLine() =>
        _json = new Utf8JsonWriter(
            _bytes,
            new JsonWriterOptions { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping }
        );

    private long Length => _json.BytesCommitted + _json.BytesPending;

    public static AuditLine Begin(AuditOptions options)
    {
        var line = _ofThread ??= new AuditLine();
        line._bytes.ResetWrittenCount();
        line._json.Reset();
        line._isComplete = false;
        line._json.WriteStartObject();
        return line.Time("time", options.Time.GetUtcNow()).Text("member", options.Member);
    }

    /// <summary>
    /// If the request had or may have an effect, lists all its comparisons and operations, without a size limit. Lines
    /// of refusals stay short, because anybody can cause them.
    /// </summary>
    public AuditLine CompleteIf(bool hasEffect)
    {
        _isComplete = hasEffect;
        return this;
    }

    /// <summary>Writes a time with seven decimals, so that times sort as text.</summary>
    public AuditLine Time(string name, DateTimeOffset time)
    {
        Span<byte> text = stackalloc byte[32];
        _ = time.UtcDateTime.TryFormat(text, out var length, "O", CultureInfo.InvariantCulture);
        _json.WriteString(name, text[..length]);
        return this;
    }

    /// <summary>Omits the field if the text is null or empty.</summary>
    public AuditLine Text(string name, string? text)
    {
        const int bytesOfCharacterMax = 3;
        if (text is { Length: > TextBytesMax / bytesOfCharacterMax })
            return Bytes(name, Encoding.UTF8.GetBytes(text));
        if (!string.IsNullOrEmpty(text))
            _json.WriteString(name, text);
        return this;
    }

    /// <summary>
    /// Writes valid UTF-8 as field NAME, and other bytes as NAME_base64. If truncated, NAME_length has the full length.
    /// </summary>
    public AuditLine Bytes(string name, ReadOnlySpan<byte> bytes)
    {
        if (bytes.IsEmpty)
            return this;
        var shown = bytes[..Math.Min(bytes.Length, TextBytesMax)];
        // Drop a partial last character, which would make truncated text look binary.
        if (
            shown.Length < bytes.Length
            && Rune.DecodeLastFromUtf8(shown, out _, out var partial) == OperationStatus.NeedMoreData
        )
            shown = shown[..^partial];
        if (Utf8.IsValid(shown))
            _json.WriteString(name, shown);
        else
            _json.WriteBase64String(name + "_base64", shown);
        return shown.Length < bytes.Length ? Number(name + "_length", bytes.Length) : this;
    }

    public AuditLine Range(ReadOnlySpan<byte> key, ReadOnlySpan<byte> end) => Bytes("key", key).Bytes("range_end", end);

    public AuditLine Number(string name, long number)
    {
        _json.WriteNumber(name, number);
        return this;
    }

    public AuditLine NumberUnlessZero(string name, long number) => number == 0 ? this : Number(name, number);

    /// <summary>Writes a nonzero ID in hexadecimal, because many JSON readers round 64-bit numbers.</summary>
    public AuditLine Id(string name, ulong id) =>
        id == 0 ? this : Text(name, id.ToString("x", CultureInfo.InvariantCulture));

    /// <summary>Writes a lease ID with 16 hex digits, as kvctl does.</summary>
    public AuditLine Lease(long lease) =>
        lease == 0 ? this : Text("lease", lease.ToString("x16", CultureInfo.InvariantCulture));

    public AuditLine Bool(string name, bool value)
    {
        _json.WriteBoolean(name, value);
        return this;
    }

    public AuditLine Flag(string name, bool isSet) => isSet ? Bool(name, value: true) : this;

    /// <summary>Begins a list of objects. Lists cannot be nested, and an empty one is left out.</summary>
    public void BeginList(string name)
    {
        _list = name;
        _listStart = Length;
        _items = 0;
        _omitted = 0;
    }

    /// <summary>
    /// Begins the next object of the list. False if the list is full; the item is then counted in the field
    /// "LIST_omitted".
    /// </summary>
    public bool TryBeginItem() => TryBeginItem(HasRoom(share: 1));

    /// <summary>
    /// Like <see cref="TryBeginItem()"/>, for a part of a transaction. Reads may fill only half of a limited list, to
    /// leave room for writes.
    /// </summary>
    public bool TryBeginStep(bool isWrite) => TryBeginItem(_isComplete || HasRoom(share: isWrite ? 1 : 2));

    private bool HasRoom(int share) => _items < ListItemsMax / share && Length - _listStart <= ListBytesMax / share;

    private bool TryBeginItem(bool hasRoom)
    {
        if (!hasRoom)
        {
            _omitted++;
            return false;
        }

        if (_items++ == 0)
            _json.WriteStartArray(_list);
        else
            _json.WriteEndObject();
        _json.WriteStartObject();
        return true;
    }

    public AuditLine EndList()
    {
        if (_items == 0)
            return this;
        _json.WriteEndObject();
        _json.WriteEndArray();
        return _omitted == 0 ? this : Number(_list + "_omitted", _omitted);
    }

    /// <summary>The line with its line break.</summary>
    public byte[] End()
    {
        _json.WriteEndObject();
        _json.Flush();
        if (_bytes.Capacity > KeptBytesMax)
            _ofThread = null;
        return [.. _bytes.WrittenSpan, (byte)'\n'];
    }
}
