using Google.Protobuf;
using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;

namespace KvStore.Api;

/// <summary>Builds the response header (field 1): the answering member, its term and its revision.</summary>
public sealed class ResponseHeaders(IKvNode node)
{
    /// <summary>The largest encoded header: tag and length, then four tagged numbers.</summary>
    public const int BytesMax = 2 + (4 * (1 + Wire.VarintBytesMax));

    private const int HeaderField = 1;

    /// <summary>Returns the length of the encoded field.</summary>
    public int Write(Span<byte> destination, Revision revision)
    {
        var status = node.Status;
        var length = 2;
        length += WriteNumber(destination[length..], ResponseHeader.ClusterIdFieldNumber, status.Cluster.Value);
        length += WriteNumber(destination[length..], ResponseHeader.MemberIdFieldNumber, status.Self.Value);
        length += WriteNumber(destination[length..], ResponseHeader.RevisionFieldNumber, (ulong)revision.Value);
        length += WriteNumber(destination[length..], ResponseHeader.RaftTermFieldNumber, status.HeaderTerm.Value);
        destination[0] = (HeaderField << 3) | (int)Wire.WireType.LengthDelimited;
        // Four numbers take at most 44 bytes, so the length fits into one byte.
        destination[1] = (byte)(length - 2);
        return length;
    }

    public int WriteCurrent(Span<byte> destination)
    {
        using var view = node.OpenView();
        return Write(destination, view.Current);
    }

    public ResponseHeader Message(Revision revision)
    {
        var status = node.Status;
        return new ResponseHeader
        {
            ClusterId = status.Cluster.Value,
            MemberId = status.Self.Value,
            Revision = revision.Value,
            RaftTerm = status.HeaderTerm.Value,
        };
    }

    public ResponseHeader Current()
    {
        using var view = node.OpenView();
        return Message(view.Current);
    }

    /// <summary>Parses an encoded response body and adds the response header to it.</summary>
    public T Complete<T>(MessageParser<T> parser, Revision revision, ReadOnlyMemory<byte> body)
        where T : IMessage<T>
    {
        Span<byte> header = stackalloc byte[BytesMax];
        var response = parser.ParseFrom(header[..Write(header, revision)]);
        response.MergeFrom(body.Span);
        return response;
    }

    public EncodedAnswer Answer(Revision revision, ReadOnlyMemory<byte> body) =>
        new() { Head = Encoded(revision), Body = body };

    public ReadOnlyMemory<byte> Encoded(Revision revision)
    {
        var header = new byte[BytesMax];
        return header.AsMemory(0, Write(header, revision));
    }

    private static int WriteNumber(Span<byte> destination, int field, ulong value)
    {
        if (value == 0)
            return 0;
        destination[0] = (byte)((field << 3) | (int)Wire.WireType.Varint);
        return 1 + Wire.WriteVarint(destination[1..], value);
    }
}
