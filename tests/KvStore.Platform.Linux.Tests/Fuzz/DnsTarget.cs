using System.Buffers.Binary;
using KvStore.Testing;

namespace KvStore.Platform.Linux.Tests;

/// <summary>
/// The input is a DNS response. Its SRV records must survive being encoded by the tests' name server and parsed again.
/// </summary>
public sealed class DnsTarget : FuzzTarget
{
    private static readonly byte[] _question = DnsMessage.Ask(1, "_etcd-server._tcp.example.com");

    public override IEnumerable<byte[]> StartingInputs() =>
        [
            NameServer.Answer(_question, [("a.example.com", 2380), ("b.example.com", 2381)], isCut: false),
            NameServer.Answer(DnsMessage.Ask(1, "1.0.0.10.in-addr.arpa"), [("a.example.com", 0)], isCut: false),
        ];

    protected override bool Read(byte[] input)
    {
        IReadOnlyList<ServiceRecord>? records;
        try
        {
            records = DnsMessage.Read(
                input,
                input.Length < 2 ? (ushort)1 : BinaryPrimitives.ReadUInt16BigEndian(input),
                out _
            );
        }
        catch (Exception refused) when (refused is InvalidDataException or IOException)
        {
            return false;
        }

        // The tests' name server cannot encode empty labels or long records, so they are skipped.
        var services = (records ?? [])
            .Where(static record =>
                record.Port > 0 && record.Target.Length < 190 && !record.Target.Split('.').Contains("")
            )
            .Take(100)
            .Select(static record => (record.Target, record.Port))
            .ToArray();
        Assert.Equal(
            services,
            DnsMessage
                .Read(NameServer.Answer(_question, services, isCut: false), 1, out _)!
                .Select(static record => (record.Target, record.Port))
        );
        return records is not null;
    }
}
