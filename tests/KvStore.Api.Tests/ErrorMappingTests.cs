using System.Reflection;
using KvStore.Grpc;
using KvStore.Protocol;

namespace KvStore.Api.Tests;

/// <summary>
/// The two enums of status codes agree, and each of etcd's errors keeps its code and text on the wire.
/// </summary>
public sealed class ErrorMappingTests
{
    [Fact]
    public void Codes_OfBothEnumerations_HaveTheSameNumbers() =>
        Enum.GetValues<GrpcCode>()
            .Select(code => (code.ToString().ToUpperInvariant(), (int)code))
            .Should()
            .Equal(Enum.GetValues<StatusCode>().Select(code => (code.ToString().ToUpperInvariant(), (int)code)));

    [Fact]
    public async Task EveryError_OfTheMember_ReachesTheClientWithCodeAndText()
    {
        var fields = typeof(EtcdErrors)
            .GetFields(BindingFlags.Public | BindingFlags.Static)
            .Where(field => field.FieldType == typeof(EtcdError))
            .ToList();
        fields.Should().NotBeEmpty();
        await using var host = await ApiHost.StartAsync();
        foreach (var field in fields)
        {
            var error = (EtcdError)field.GetValue(null)!;
            host.Member.ReadError = error;
            var refusal = await host.RefusalAsync(
                "KV/Range",
                new Protocol.Etcd.RangeRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8("k") }
            );
            (field.Name, refusal)
                .Should()
                .Be((field.Name, new GrpcStatus((StatusCode)(int)error.Code, error.Text).ToString()));
        }
    }
}
