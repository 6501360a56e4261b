using System.Buffers.Binary;
using KvStore.Grpc.Server;
using KvStore.Testing;

namespace KvStore.Grpc.Tests;

/// <summary>
/// Fuzzes Http2Filter. The fuzz input is a client's bytes, split into the pieces in which they arrive. Both directions
/// must keep the invariants of FILTER.md.
/// </summary>
public sealed class Http2Target : FuzzTarget
{
    private static readonly byte[] _headers = Http2Wire.Headers(1, Http2Wire.Head("/a"));
    private static readonly byte[] _data = Http2Wire.Frame(Http2Frame.Data, Http2Frame.EndStream, 1, new byte[5]);

    public override IEnumerable<byte[]> StartingInputs()
    {
        var settings = Http2Wire.Frame(Http2Frame.Settings, 0, 0, []);
        var ping = Http2Wire.Frame(Http2Frame.Ping, 0, 0, new byte[8]);
        var next = Http2Wire.Headers(3, Http2Wire.Head("/b"));
        byte[][] afterTheEnd =
        [
            [],
            _data,
            _headers,
        ];
        foreach (var late in afterTheEnd)
            yield return Parts.Join(settings, _headers[..12], _headers[12..], _data, late, next, ping, ping);
        var upload = Http2Wire.Frame(Http2Frame.Data, 0, 1, new byte[4096]);
        var afterTheReset = Http2Wire.Frame(Http2Frame.Data, Http2Frame.EndStream, 3, [1]);
        yield return Parts.Join(settings, _headers, upload, next, afterTheReset);
    }

    [Fact]
    public void ReservedBit_BehindALateFrame_IsPassedOn()
    {
        byte[] withReservedBit = [0, 0, 0, Http2Frame.Settings, 0, 0x80, 0, 0, 0];
        Assert.True(Run(Parts.Join(_headers, _data, _data, withReservedBit)));
    }

    protected override bool Read(byte[] input)
    {
        var pieces = Parts.Split(input);
        byte[] bytes = [.. pieces.SelectMany(static piece => piece)];
        var sent = Http2Exchange.WholeFrames(bytes).ToList();
        var writeBytes = 1 + (input.Length % 16);
        var atOnce = new Http2Exchange().Run([bytes]);
        var inPieces = new Http2Exchange { WriteBytes = writeBytes }.Run(pieces);
        var lively = new Http2Exchange { WriteBytes = writeBytes, IsLively = true }.Run(pieces);
        CheckOutput(sent, atOnce);
        CheckOutput(sent, inPieces);
        CheckOutput(sent, lively);

        // F-1: the result must not depend on how the client's bytes are split.
        Assert.Equal(atOnce.HasTooManyPings, inPieces.HasTooManyPings);
        AssertSame(atOnce.ServerGot, inPieces.ServerGot);
        if (inPieces.HasTooManyPings)
            return false;
        AssertSame(atOnce.ClientGot.Where(IsOfAStream), inPieces.ClientGot.Where(IsOfAStream));
        var late = new LateFrames();
        if (Heads(sent).All(frame => late.TryPass(frame)))
            AssertSame(sent, inPieces.ServerGot);
        return true;
    }

    private static void CheckOutput(List<byte[]> sent, Http2Exchange exchange)
    {
        // F-3: the filter injects no frame inside a header block or after its GOAWAY.
        var got = Heads(exchange.ClientGot);
        foreach (var (frame, next) in got.Zip(got.Skip(1)))
            Assert.True(frame.NeedsContinuation == (next.Type == FrameHead.Continuation));
        Assert.Equal(got.Count - 1, got.FindIndex(static frame => frame.Type == FrameHead.GoAway));
        Assert.Equal(exchange.HasTooManyPings, exchange.ClientGot[^1].AsSpan().EndsWith("too_many_pings"u8));
        if (exchange.HasTooManyPings)
            return;

        // F-2: the server gets at least one frame for each frame that the client sent.
        Assert.True(exchange.ServerGot.Count >= sent.Count);

        // F-4: each dropped DATA byte is returned to the client's flow-control window once, and the client gets one
        // acknowledgement for each SETTINGS frame that it sent.
        var credit = exchange
            .ClientGot.Where(static frame => FrameHead.Read(frame) is { Type: FrameHead.WindowUpdate, Stream: 0 })
            .Sum(static frame => BinaryPrimitives.ReadInt32BigEndian(frame.AsSpan(FrameHead.Bytes)));
        Assert.Equal(DataBytes(sent) - DataBytes(exchange.ServerGot), credit);
        Assert.Equal(SettingsCount(sent), SettingsCount(exchange.ClientGot));
    }

    private static void AssertSame(IEnumerable<byte[]> expected, IEnumerable<byte[]> actual) =>
        Assert.Equal(Hex(expected), Hex(actual));

    private static string Hex(IEnumerable<byte[]> frames) => string.Join(' ', frames.Select(Convert.ToHexString));

    private static bool IsOfAStream(byte[] frame) => FrameHead.Read(frame).Stream != 0;

    private static List<FrameHead> Heads(List<byte[]> frames) =>
        frames.ConvertAll(static frame => FrameHead.Read(frame));

    private static int DataBytes(List<byte[]> frames) =>
        Heads(frames).Where(static frame => frame.Type == FrameHead.Data).Sum(static frame => frame.PayloadBytes);

    private static int SettingsCount(List<byte[]> frames) =>
        Heads(frames).Count(static frame => frame.Type == FrameHead.Settings);
}
