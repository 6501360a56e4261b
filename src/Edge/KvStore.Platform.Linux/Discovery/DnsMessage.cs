using System.Buffers.Binary;
using System.Text;

namespace KvStore.Platform.Linux;

/// <summary>
/// The DNS question and answer for looking up services and the names of an address (RFC 1035, section 4; RFC 2782).
/// <code>
///   id:16 flags:16 questions:16 answers:16 authorities:16 more:16   header, 12 bytes
///   name type:16 class:16                                           question
///   name type:16 class:16 ttl:32 length:16 data                     answer
///   priority:16 weight:16 port:16 target                            data of an SRV answer
///   name                                                            data of a PTR answer
/// </code>
/// A name consists of labels: a length byte and that many bytes. It ends with 0 or a pointer (two high bits set) to an
/// earlier name.
/// </summary>
public static class DnsMessage
{
    private const int HeaderBytes = 12;
    private const int LabelBytesMax = 63;
    private const int NameBytesMax = 255;
    private const ushort TypePointer = 12;
    private const ushort TypeSrv = 33;
    private const string AddressZone = ".arpa";
    private const ushort ClassInternet = 1;
    private const ushort RecursionDesired = 0x0100;
    private const ushort IsResponse = 0x8000;
    private const ushort IsTruncated = 0x0200;
    private const ushort CodeMask = 0x000F;
    private const int CodeNoSuchName = 3;

    public static byte[] Ask(ushort id, string name)
    {
        var message = new byte[HeaderBytes + NameBytesMax + 4];
        BinaryPrimitives.WriteUInt16BigEndian(message, id);
        BinaryPrimitives.WriteUInt16BigEndian(message.AsSpan(2), RecursionDesired);
        BinaryPrimitives.WriteUInt16BigEndian(message.AsSpan(4), 1);
        var at = HeaderBytes;
        foreach (var label in name.TrimEnd('.').Split('.'))
        {
            var bytes = Encoding.ASCII.GetBytes(label);
            if (bytes.Length is 0 or > LabelBytesMax || at + bytes.Length + 2 > HeaderBytes + NameBytesMax)
                throw new InvalidDataException($"\"{name}\" is not a valid DNS name");
            message[at++] = (byte)bytes.Length;
            bytes.CopyTo(message.AsSpan(at));
            at += bytes.Length;
        }

        at++;
        BinaryPrimitives.WriteUInt16BigEndian(
            message.AsSpan(at),
            name.TrimEnd('.').EndsWith(AddressZone, StringComparison.Ordinal) ? TypePointer : TypeSrv
        );
        BinaryPrimitives.WriteUInt16BigEndian(message.AsSpan(at + 2), ClassInternet);
        return message[..(at + 4)];
    }

    /// <summary>
    /// The records in an answer; empty if the name does not exist. Null if the message answers another question or is
    /// truncated.
    /// </summary>
    /// <exception cref="IOException">
    /// The server refused or failed. It may answer later, or another server may.
    /// </exception>
    /// <exception cref="InvalidDataException">The message is invalid.</exception>
    public static IReadOnlyList<ServiceRecord>? Read(ReadOnlySpan<byte> message, ushort id, out bool isTruncated)
    {
        isTruncated = false;
        if (message.Length < HeaderBytes || BinaryPrimitives.ReadUInt16BigEndian(message) != id)
            return null;
        var flags = BinaryPrimitives.ReadUInt16BigEndian(message[2..]);
        if ((flags & IsResponse) == 0)
            return null;
        isTruncated = (flags & IsTruncated) != 0;
        if (isTruncated)
            return null;
        if ((flags & CodeMask) is var code && code != 0)
            return code == CodeNoSuchName ? [] : throw new IOException($"the name server answered with code {code}");
        try
        {
            return ReadRecords(message);
        }
        catch (ArgumentOutOfRangeException exception)
        {
            throw new InvalidDataException("the name server's answer ends too early", exception);
        }
    }

    private static List<ServiceRecord> ReadRecords(ReadOnlySpan<byte> message)
    {
        var questions = BinaryPrimitives.ReadUInt16BigEndian(message[4..]);
        var answers = BinaryPrimitives.ReadUInt16BigEndian(message[6..]);
        var at = HeaderBytes;
        for (var i = 0; i < questions; i++)
            at = ReadName(message, at, out _) + 4;
        var records = new List<ServiceRecord>();
        for (var i = 0; i < answers; i++)
        {
            at = ReadName(message, at, out _);
            var type = BinaryPrimitives.ReadUInt16BigEndian(message[at..]);
            var length = BinaryPrimitives.ReadUInt16BigEndian(message[(at + 8)..]);
            var data = at + 10;
            if (type == TypeSrv)
            {
                var port = BinaryPrimitives.ReadUInt16BigEndian(message[(data + 4)..]);
                ReadName(message, data + 6, out var target);
                records.Add(
                    new ServiceRecord(
                        target,
                        port,
                        BinaryPrimitives.ReadUInt16BigEndian(message[data..]),
                        BinaryPrimitives.ReadUInt16BigEndian(message[(data + 2)..])
                    )
                );
            }
            else if (type == TypePointer)
            {
                ReadName(message, data, out var name);
                records.Add(new ServiceRecord(name, Port: 0));
            }

            at = data + length;
        }

        return records;
    }

    /// <summary>
    /// Returns the position after the name. If the name ends with a pointer, the position is after the pointer.
    /// </summary>
    private static int ReadName(ReadOnlySpan<byte> message, int at, out string name)
    {
        var text = new StringBuilder();
        var end = -1;
        while (message[at..(at + 1)][0] is var length && length != 0)
        {
            if ((length & 0xC0) == 0xC0)
            {
                var target = BinaryPrimitives.ReadUInt16BigEndian(message[at..]) & 0x3FFF;
                if (end < 0)
                    end = at + 2;
                // A pointer may only point back, or reading the name might never end.
                at =
                    target < at
                        ? target
                        : throw new InvalidDataException("a name in the name server's answer points forward");
                continue;
            }

            text.Append(Encoding.ASCII.GetString(message.Slice(at + 1, length))).Append('.');
            if (text.Length > NameBytesMax)
                throw new InvalidDataException("a name in the name server's answer is too long");
            at += length + 1;
        }

        name = text.ToString().TrimEnd('.');
        return end < 0 ? at + 1 : end;
    }
}
