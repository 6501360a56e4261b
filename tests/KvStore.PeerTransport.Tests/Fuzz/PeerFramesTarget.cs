using KvStore.Testing;

namespace KvStore.PeerTransport.Tests;

/// <summary>
/// Fuzzes the bytes of a connection between members. Each frame is parsed both as a request and as a response, and then
/// encoded again.
/// </summary>
public sealed class PeerFramesTarget : FuzzTarget
{
    private const int FrameBytesMax = 64 << 20;

    public override IEnumerable<byte[]> StartingInputs() =>
        [
            [
                .. CallFrames.Request(1, new Metadata { { "kv-method", "hash" } }, [1, 2, 3]),
                .. CallFrames.Request(2, [], []),
            ],
            [
                .. CallFrames.Answer(1, [0, 0, 0, 4, 5]),
                .. CallFrames.Refusal(2, new GrpcStatus(StatusCode.Unavailable, "no leader")),
                .. CallFrames.Cancel(3),
            ],
        ];

    protected override bool Read(byte[] input)
    {
        using var connection = new MemoryStream(input);
        var frames = new PeerFrames(connection, FrameBytesMax);
        var at = 0;
        try
        {
            while (frames.MoveNextAsync(CancellationToken.None).AsTask().GetAwaiter().GetResult())
            {
                var framed = PeerFrames.Allocate(frames.Current.Length);
                frames.Current.Span.CopyTo(framed.AsSpan(PeerFrames.HeadBytes));
                Assert.Equal(input[at..(at += framed.Length)], framed);
                ReadOrRefuse(ReadCall, framed);
                ReadOrRefuse(ReadAnswer, framed);
            }
        }
        catch (GrpcException)
        {
            return false;
        }

        Assert.Equal(input.Length, at);
        return true;
    }

    private static void ReadOrRefuse(Action<byte[]> read, byte[] framed)
    {
        try
        {
            read(framed);
        }
        catch (GrpcException)
        {
            // A parse error is expected, because few frames are valid both as a request and as a response.
        }
    }

    private static void ReadCall(byte[] framed)
    {
        var (number, header, body) = CallFrames.ReadRequest(framed.AsSpan(PeerFrames.HeadBytes));
        header?.Invoke("kv-method");
        Assert.True(header is null ? framed.SequenceEqual(CallFrames.Cancel(number)) : framed.AsSpan().EndsWith(body));
    }

    private static void ReadAnswer(byte[] framed)
    {
        var (number, status, body) = CallFrames.ReadAnswer(framed.AsSpan(PeerFrames.HeadBytes));
        if (status.Code == StatusCode.OK)
            Assert.Equal(framed, CallFrames.Answer(number, body));
        else
            Assert.Equal(
                status,
                CallFrames.ReadAnswer(CallFrames.Refusal(number, status).AsSpan(PeerFrames.HeadBytes)).Status
            );
    }
}
