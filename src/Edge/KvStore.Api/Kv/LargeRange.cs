using KvStore.Grpc.Server;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// A range response in key order that is read from the store while it is sent. The client gets one ordinary message,
/// but only one piece is in memory. The first piece is the <see cref="EncodedAnswer.Body"/>.
/// </summary>
internal sealed class LargeRange(
    RangePieces pieces,
    ByteWriterPool bodies,
    int pieceBytes,
    Func<ByteWriter, ValueTask<EtcdError?>> readPiece
) : PiecewiseAnswer(pieceBytes)
{
    private readonly ByteWriter _piece = bodies.Rent();

    protected override bool HasNext => pieces.BytesLeft > 0;

    /// <summary>
    /// Reads the first piece before sending starts, because some gRPC clients do not understand an error in
    /// mid-message.
    /// </summary>
    public async ValueTask<EtcdError?> BeginAsync()
    {
        var error = await readPiece(_piece).ConfigureAwait(false);
        Body = _piece.WrittenMemory;
        RestBytes = pieces.BytesLeft;
        return error;
    }

    protected override async ValueTask<ReadOnlyMemory<byte>> NextAsync()
    {
        _piece.Clear();
        (await readPiece(_piece).ConfigureAwait(false)).ThrowIfRefused();
        return _piece.WrittenMemory;
    }

    protected override void OnSent() => bodies.Return(_piece);
}
