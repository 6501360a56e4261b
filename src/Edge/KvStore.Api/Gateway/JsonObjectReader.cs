using System.Buffers;
using System.IO.Pipelines;
using KvStore.Grpc;
using KvStore.Grpc.Server;
using KvStore.Primitives;
using Microsoft.AspNetCore.Connections;

namespace KvStore.Api;

/// <summary>
/// Reads the JSON objects of a request body one after another: one for a unary call, any number for a stream. It finds
/// only the end of each object; <see cref="JsonRequest"/> checks the content. As in etcd, text after the last object
/// that is read is ignored.
/// </summary>
internal sealed class JsonObjectReader(PipeReader body, int bytesMax) : IDisposable
{
    private const string Truncated = "unexpected EOF";

    // Bytes of the current object that are already scanned, so that a long object is not rescanned as more arrives.
    private long _scanned;
    private int _depth;
    private bool _isInString;
    private HeldRequest? _held;

    /// <summary>Waits until there is memory for a large object. Null: no limit.</summary>
    public Func<CancellationToken, ValueTask<HeldRequest>>? Hold { get; init; }

    /// <summary>
    /// Aborts the request when its connection is reset. Kestrel would otherwise try to read the rest of the body, and
    /// log an error.
    /// </summary>
    public Action? Abort { get; init; }

    /// <summary>A copy of the next object; null at the end of the body.</summary>
    public async ValueTask<byte[]?> NextAsync(CancellationToken cancellationToken)
    {
        Dispose();
        while (true)
        {
            var result = await ReadAsync(cancellationToken).ConfigureAwait(false);
            var buffer = result.Buffer;
            var value = Take(ref buffer, out var refusal);
            refusal ??=
                value is null && buffer.Length > bytesMax
                    ? new GatewayException(
                        StatusCode.ResourceExhausted,
                        $"http: request body too large ({buffer.Length} vs. {bytesMax})"
                    )
                    : null;
            // Advance before throwing: a read without AdvanceTo would break the connection.
            body.AdvanceTo(buffer.Start, value is not null ? buffer.Start : buffer.End);
            if (refusal is not null)
                throw refusal;
            var arrived = value?.Length ?? _scanned;
            if (arrived > RequestBudget.SmallBytes && Hold is not null)
            {
                _held ??= await Hold(cancellationToken).ConfigureAwait(false);
                _held.OnArriving(arrived);
            }
            if (value is not null)
            {
                _held?.OnArrived();
                return value;
            }

            if (!result.IsCompleted)
                continue;
            return buffer.IsEmpty ? null : throw new GatewayException(StatusCode.InvalidArgument, Truncated);
        }
    }

    /// <summary>Releases the memory reserved for the last object.</summary>
    public void Dispose()
    {
        _held?.Dispose();
        _held = null;
    }

    /// <summary>The web server reports a malformed chunk, or a body that ends early, as an IOException.</summary>
    private async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await body.ReadAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (IOException malformed) when (!cancellationToken.IsCancellationRequested)
        {
            if (malformed is ConnectionResetException)
                Abort?.Invoke();
            throw new GatewayException(StatusCode.InvalidArgument, malformed.Message);
        }
    }

    /// <summary>Skips leading blanks and takes the next object if it is complete.</summary>
    private byte[]? Take(ref ReadOnlySequence<byte> buffer, out GatewayException? refusal)
    {
        refusal = null;
        if (_scanned == 0)
        {
            var blanks = new SequenceReader<byte>(buffer);
            blanks.AdvancePastAny((byte)' ', (byte)'\t', (byte)'\r', (byte)'\n');
            buffer = buffer.Slice(blanks.Position);
            if (!blanks.TryPeek(out var first))
                return null;
            if (first != (byte)'{')
            {
                refusal = new GatewayException(
                    StatusCode.InvalidArgument,
                    $"proto: syntax error: unexpected character '{(char)first}'"
                );
                return null;
            }
        }

        var reader = new SequenceReader<byte>(buffer.Slice(_scanned));
        var isWhole = TryFindEnd(ref reader);
        _scanned += reader.Consumed;
        if (!isWhole)
            return null;
        var value = LargeArrays.Allocate((int)_scanned);
        buffer.Slice(0, _scanned).CopyTo(value);
        buffer = buffer.Slice(_scanned);
        _scanned = 0;
        return value;
    }

    /// <summary>
    /// Advances past the object's closing brace, ignoring braces in strings. False if it has not arrived yet.
    /// </summary>
    private bool TryFindEnd(ref SequenceReader<byte> reader)
    {
        while (true)
        {
            if (!reader.TryAdvanceToAny(_isInString ? "\"\\"u8 : "{}\""u8, advancePastDelimiter: false))
            {
                reader.AdvanceToEnd();
                return false;
            }

            reader.TryPeek(out var delimiter);
            if (delimiter == (byte)'\\')
            {
                // Skip both characters of an escape. If the second one is missing, continue here when more data has
                // arrived.
                if (reader.Remaining < 2)
                    return false;
                reader.Advance(2);
                continue;
            }

            reader.Advance(1);
            if (delimiter == (byte)'"')
                _isInString = !_isInString;
            else if (delimiter == (byte)'{')
                _depth++;
            else if (--_depth == 0)
                return true;
        }
    }
}
