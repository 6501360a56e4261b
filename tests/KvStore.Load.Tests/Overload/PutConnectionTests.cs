using System.Buffers.Binary;
using Google.Protobuf;
using KvStore.Benchmarks;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Load.Tests;

/// <summary>The test acts as the HTTP/2 server of the load generator's connection, frame by frame.</summary>
public sealed class PutConnectionTests
{
    private const byte Last = Http2Frame.EndHeaders | Http2Frame.EndStream;
    private const byte MaxConcurrentStreams = 3;
    private const byte InitialWindowSize = 4;

    private static readonly PutBodies _bodies = new(new KeySpace { ValueBytes = 20_000 });

    private readonly List<SentPut> _ended = [];
    private readonly PutConnection _connection;

    public PutConnectionTests()
    {
        _connection = new PutConnection(new Uri("http://127.0.0.1:1"), _bodies, _ended.Add);
        _connection.TakeOutput();
    }

    [Fact]
    public void Puts_StayBelowTheLimitOfStreams_AndLeaveOneForRenewals()
    {
        _connection.CanBeginPut.Should().BeFalse("the server's settings have not come");
        Set(MaxConcurrentStreams, 3);

        BeginAll().Should().Be(2);
        Receive(Http2Frame.ResetStream, 0, stream: 1, Number(7));

        BeginAll().Should().Be(1);
        _ended.Should().ContainSingle().Which.Failure.Should().Be("RST_STREAM with HTTP/2 error 7");
    }

    [Fact]
    public void Puts_WaitForTheConnectionsWindow_AndARenewalGoesFirst()
    {
        Set(MaxConcurrentStreams, 6);

        BeginAll().Should().Be(5);
        _connection.Renew(lease: 7);
        SentData().Sum(static frame => frame.Payload.Length).Should().Be(65_535);
        Receive(Http2Frame.WindowUpdate, 0, stream: 0, Number(100));

        SentData().Select(static frame => (frame.Stream, frame.Payload.Length)).Should().Equal((11, 7), (7, 93));
    }

    [Fact]
    public void Put_WaitsForItsStreamsWindow_AndArrivesWhole()
    {
        Set(InitialWindowSize, 1_000);

        _connection.BeginPut(default);
        var first = SentData().Should().ContainSingle().Subject;
        Receive(Http2Frame.WindowUpdate, 0, stream: 1, Number(50_000));
        var rest = SentData();

        first.Payload.Should().HaveCount(1_000);
        rest.Select(static frame => frame.Flags).Should().Equal(0, Http2Frame.EndStream);
        var put = PutRequest.Parser.ParseFrom([.. first.Payload[5..], .. rest[0].Payload, .. rest[1].Payload]);
        put.Value.Length.Should().Be(20_000);
        put.Key.ToStringUtf8().Should().Be(_bodies.Keys.Key(PutBodies.NumberOf(put.Value.Span)).ToStringUtf8());
    }

    [Fact]
    public void Put_ThatIsRefusedBeforeItsEnd_IsNotSentFurther()
    {
        Set(InitialWindowSize, 1_000);
        _connection.BeginPut(default);
        Sent();

        Receive(Http2Frame.Headers, Last, stream: 1, Status("2", "etcdserver: too many requests"));
        Receive(Http2Frame.WindowUpdate, 0, stream: 1, Number(50_000));

        Sent().Should().ContainSingle().Which.Type.Should().Be(Http2Frame.ResetStream);
        _ended.Should().ContainSingle().Which.Outcome.Should().Be(PutOutcome.Refused);
    }

    [Fact]
    public void Answers_GiveTheOutcomes()
    {
        Set(MaxConcurrentStreams, 4);
        BeginAll();
        var answer = new PutResponse
        {
            Header = new ResponseHeader { Revision = 12, RaftTerm = 3 },
        };

        Receive(Http2Frame.Data, 0, stream: 3, Http2Wire.Message(answer.ToByteArray()));
        Receive(Http2Frame.Headers, Last, stream: 3, Status("0", ""));
        Receive(Http2Frame.Headers, Last, stream: 1, Status("14", "etcdserver: no leader"));
        _connection.FailOpenPuts();

        _ended
            .Select(static put => (put.Outcome, put.Revision, put.Term, put.Failure))
            .Should()
            .Equal(
                (PutOutcome.Done, 12, 3, null),
                (PutOutcome.Failed, 0, 0, "etcdserver: no leader"),
                (PutOutcome.Failed, 0, 0, "the connection was closed")
            );
    }

    [Fact]
    public void Ping_IsAnswered_WhenItsFrameIsWhole()
    {
        byte[] payload = [1, 2, 3, 4, 5, 6, 7, 8];
        var ping = Http2Wire.Frame(Http2Frame.Ping, 0, 0, payload);

        _connection.Receive(ping.AsSpan(..^1)).Should().Be(0);
        _connection.Receive(ping).Should().Be(ping.Length);

        Sent().Should().BeEquivalentTo([new Http2Frame(Http2Frame.Ping, Http2Frame.Acknowledged, 0, payload)]);
    }

    [Fact]
    public void GoAway_EndsTheConnection_WithItsError() =>
        Invoking(() => Receive(Http2Frame.GoAway, 0, stream: 0, [.. Number(1), .. Number(5)]))
            .Should()
            .Throw<IOException>()
            .WithMessage("GOAWAY with HTTP/2 error 5");

    // The examples are from RFC 7541, C.4 and C.6.
    [Theory]
    [InlineData("f1e3c2e5f23a6ba0ab90f4ff", "www.example.com")]
    [InlineData("d07abe941054d444a8200595040b8166e082a62d1bff", "Mon, 21 Oct 2013 20:13:21 GMT")]
    [InlineData("9d29ad171863c78f0b97c8e9ae82ae43d3", "https://www.example.com")]
    public void HuffmanCode_IsDecoded(string hex, string text) =>
        HuffmanText.Decode(Convert.FromHexString(hex)).Should().Be(text);

    [Fact]
    public void Status_IsFoundInTheDynamicTable_AfterManyInsertions()
    {
        const byte Inserted = 0x40;
        const byte NewestEntry = 0x80 | 62;
        var reader = new StatusReader();
        var message = new string('m', 200);
        for (var i = 0; i < 200; i++)
            reader.Read([Inserted, .. Http2Wire.Literal("date", "today")[1..]]);
        reader.Read([Inserted, .. Http2Wire.Literal("grpc-status", "2")[1..]]);
        reader.Read([Inserted, .. Http2Wire.Literal("grpc-message", message)[1..]]);

        reader.Read([0x88, NewestEntry + 1, NewestEntry]).Should().Be(("2", message));
    }

    private int BeginAll()
    {
        var count = 0;
        for (; _connection.CanBeginPut; count++)
            _connection.BeginPut(default);
        return count;
    }

    private void Set(byte setting, int value) =>
        Receive(Http2Frame.Settings, 0, stream: 0, [0, setting, .. Number(value)]);

    private void Receive(byte type, byte flags, int stream, byte[] payload) =>
        _connection.Receive(Http2Wire.Frame(type, flags, stream, payload));

    private List<Http2Frame> SentData() => Sent().FindAll(static frame => frame.Type == Http2Frame.Data);

    private List<Http2Frame> Sent()
    {
        List<Http2Frame> frames = [];
        for (var rest = _connection.TakeOutput().Span; !rest.IsEmpty; rest = rest[(9 + frames[^1].Payload.Length)..])
        {
            var payload = rest.Slice(9, BinaryPrimitives.ReadInt32BigEndian(rest) >> 8);
            frames.Add(new(rest[3], rest[4], BinaryPrimitives.ReadInt32BigEndian(rest[5..]), payload.ToArray()));
        }

        return frames;
    }

    private static byte[] Status(string code, string message) =>
        [.. Http2Wire.Literal("grpc-status", code), .. Http2Wire.Literal("grpc-message", message)];

    private static byte[] Number(int value)
    {
        var bytes = new byte[sizeof(int)];
        BinaryPrimitives.WriteInt32BigEndian(bytes, value);
        return bytes;
    }
}
