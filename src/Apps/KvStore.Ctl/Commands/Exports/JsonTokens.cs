using System.Text;
using System.Text.Json;
using Google.Protobuf;
using KvStore.Platform.Linux;

namespace KvStore.Ctl;

/// <summary>
/// Reads a sequence of JSON values token by token, because etcdctl prints all keys in one line of any length. The input
/// is UTF-8, or UTF-16 with a byte-order mark, as Windows PowerShell saves a program's output.
/// </summary>
internal sealed class JsonTokens
{
    public const int FirstBufferBytes = 64 << 10;

    private readonly Stream _input;
    private readonly string _name;
    private readonly int _tokenBytesMax;
    private byte[] _buffer = new byte[FirstBufferBytes];
    private int _start;
    private int _end;
    private bool _isAtEnd;
    private JsonReaderState _state = new(new JsonReaderOptions { AllowMultipleValues = true });

    public JsonTokens(Stream input, string name, int tokenBytesMax)
    {
        (_input, _name, _tokenBytesMax) = (input, name, tokenBytesMax);
        _end = input.ReadAtLeast(_buffer.AsSpan(0, 2), 2, throwOnEndOfStream: false);
        if (_buffer is [0xFF, 0xFE, ..] or [0xFE, 0xFF, ..])
        {
            IsUtf16 = true;
            var utf16 = new UnicodeEncoding(_buffer[0] == 0xFE, byteOrderMark: false, throwOnInvalidBytes: true);
            _input = Encoding.CreateTranscodingStream(input, utf16, Encoding.UTF8);
            _end = 0;
        }

        Fill();
        if (SavedFiles.PackingOf(_buffer.AsSpan(0, _end)) is { } packing)
            throw new CtlException(ExitCode.InvalidInput, $"{name} {packing}");
        if (_buffer.AsSpan(0, _end).StartsWith(Encoding.UTF8.Preamble))
            _start = Encoding.UTF8.Preamble.Length;
    }

    public bool IsUtf16 { get; }

    /// <summary>The line of the last token, from 1.</summary>
    public long Line { get; private set; } = 1;

    /// <summary>The next token, with a string's bytes unescaped. At the end of the input, its type is None.</summary>
    public (JsonTokenType Type, ByteString Text) Next()
    {
        while (true)
        {
            var rest = _buffer.AsSpan(_start.._end);
            var reader = new Utf8JsonReader(rest, _isAtEnd, _state);
            if (TryRead(ref reader))
            {
                Line += rest[..(int)reader.BytesConsumed].Count((byte)'\n');
                _start += (int)reader.BytesConsumed;
                _state = reader.CurrentState;
                return (reader.TokenType, TextOf(ref reader));
            }

            if (_isAtEnd)
                return (JsonTokenType.None, ByteString.Empty);
            Fill();
        }
    }

    public CtlException Error(string text) => Error(Line, text);

    public CtlException Error(long line, string text) =>
        new(ExitCode.InvalidInput, $"{_name}, line {Rows.Number(line)}: {text}");

    private bool TryRead(ref Utf8JsonReader reader)
    {
        // Inside an object, blame the line of the last token: a missing brace is noticed only in the line after it.
        var isInside = reader.CurrentDepth > 0 || reader.TokenType == JsonTokenType.StartObject;
        try
        {
            return reader.Read();
        }
        catch (JsonException invalid)
        {
            var reason = GoText.Of(invalid.Message.Split(" LineNumber:")[0]);
            throw Error(isInside ? Line : invalid.LineNumber.GetValueOrDefault() + 1, $"invalid JSON: {reason}");
        }
    }

    private ByteString TextOf(ref Utf8JsonReader reader)
    {
        if (reader.TokenType is not (JsonTokenType.String or JsonTokenType.PropertyName))
            return ByteString.CopyFrom(reader.ValueSpan);
        try
        {
            var text = new byte[reader.ValueSpan.Length];
            return UnsafeByteOperations.UnsafeWrap(text.AsMemory(0, reader.CopyString(text)));
        }
        catch (InvalidOperationException)
        {
            throw Error("a string is not valid Unicode; save the file as UTF-8");
        }
    }

    private void Fill()
    {
        _buffer.AsSpan(_start.._end).CopyTo(_buffer);
        _end -= _start;
        _start = 0;
        if (_end >= _tokenBytesMax)
            throw Error($"a string is longer than {Rows.Number(_tokenBytesMax)} bytes; see --max-request-bytes");
        if (_end == _buffer.Length)
            Array.Resize(ref _buffer, 2 * _end);
        try
        {
            _end += _input.ReadAtLeast(_buffer.AsSpan(_end), _buffer.Length - _end, throwOnEndOfStream: false);
            _isAtEnd = _end < _buffer.Length;
        }
        catch (DecoderFallbackException)
        {
            throw Error("the text from here on is not valid UTF-16");
        }
    }
}
