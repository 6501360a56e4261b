using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using KvStore.Testing;

namespace KvStore.Api.Tests;

/// <summary>
/// Fuzzes the JSON gateway. The input is a URL path and a request body. Each parsed message is written as JSON again,
/// and our parser and Google.Protobuf must read the same message from that JSON.
/// </summary>
public sealed class GatewayTarget : FuzzTarget
{
    private static readonly JsonParser _google = new(JsonParser.Settings.Default.WithRecursionLimit(1000));

    public override IEnumerable<string> Words =>
        GatewayRoutes
            .All.Values.SelectMany(static method => method.InputType.Fields.InDeclarationOrder())
            .Select(static one => $"\"{one.Name}\":")
            .Concat([
                "null",
                "e-2147483648",
                "e+1000",
                "9223372036854775808",
                "\\ud800",
                "\\n",
                "==",
                "\"request_txn\":",
            ]);

    public override IEnumerable<byte[]> StartingInputs() =>
        [
            Parts.Join("kv/put", """{"key":"YQ==","value":"-_8","lease":"5","prevKv":true,"other":[{"a":"\u00e9"}]}"""),
            Parts.Join(
                "kv/range",
                """{"key":"YQ","limit":1.0e1,"revision":"-1","sort_order":"DESCEND","sort_target":2}"""
            ),
            Parts.Join(
                "kv/txn",
                """{"compare":[{"key":"YQ==","target":"MOD","mod_revision":3}],"success":[{"request_txn":{"failure":[{"request_put":{"key":"YQ=="}}]}}]}"""
            ),
            Parts.Join("watch", """{"create_request":{"key":"YQ==","filters":["NOPUT",1]}} {"progress_request":{}}"""),
            Parts.Join("cluster/member/update", """{"ID":"18446744073709551615","peerURLs":["http://a:1"]}"""),
            Parts.Join("auth/role/grant", """{"name":"a","perm":{"permType":"WRITE","key":"YQ=="}}"""),
        ];

    [Fact]
    public void Exponent_ThatIsTheLeastInteger_IsRefused() =>
        Run(Parts.Join("kv/range", """{"revision":"1e-2147483648"}""")).Should().BeFalse();

    protected override bool Read(byte[] input)
    {
        if (
            Parts.Split(input) is not [var path, var body]
            || !GatewayRoutes.All.TryGetValue(GatewayRoutes.Prefix + Encoding.Latin1.GetString(path), out var method)
        )
            return false;
        // With a buffer of 16 bytes, the JSON reader gets the request body in many pieces.
        using var objects = new JsonObjectReader(
            PipeReader.Create(new MemoryStream(body), new StreamPipeReaderOptions(bufferSize: 16, minimumReadSize: 16)),
            bytesMax: 1 << 20
        );
        while (true)
        {
            ReadOnlyMemory<byte> encoded;
            try
            {
                if (objects.NextAsync(CancellationToken.None).AsTask().GetAwaiter().GetResult() is not { } json)
                    return true;
                encoded = JsonRequest.Encode(method.InputType, json);
            }
            catch (GatewayException)
            {
                return false;
            }

            CompareWithWriter(method.InputType, encoded);
        }
    }

    private static void CompareWithWriter(MessageDescriptor type, ReadOnlyMemory<byte> encoded)
    {
        var json = new ArrayBufferWriter<byte>();
        JsonResponse.Write(json, type, new ReadOnlySequence<byte>(encoded));
        var message = Parse(type, encoded);
        Assert.Equal(message, Parse(type, JsonRequest.Encode(type, json.WrittenSpan)));
        Assert.Equal(message, _google.Parse(Encoding.UTF8.GetString(json.WrittenSpan), type));
    }

    private static IMessage Parse(MessageDescriptor type, ReadOnlyMemory<byte> encoded) =>
        type.Parser.ParseFrom(
            CodedInputStream.CreateWithLimits(new MemoryStream(encoded.ToArray()), int.MaxValue, recursionLimit: 1000)
        );
}
