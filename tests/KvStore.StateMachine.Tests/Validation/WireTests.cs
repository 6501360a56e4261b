using Google.Protobuf;
using KvStore.Primitives;

namespace KvStore.StateMachine.Tests;

/// <summary>
/// The reader has separate paths for short and long fields, so the tests use tags, numbers and lengths on both sides of
/// each boundary.
/// </summary>
public sealed class WireTests
{
    private static readonly int[] _fields = [1, 15, 16, 2047, 2048, (1 << 29) - 1];
    private static readonly ulong[] _numbers = [0, 1, 127, 128, 16_383, 16_384, uint.MaxValue, ulong.MaxValue];
    private static readonly int[] _lengths = [0, 1, 127, 128, 300];

    [Fact]
    public void TryReadField_WhatProtobufWrote_ReadsItAndNothingElse()
    {
        foreach (var written in All())
        {
            ReadOnlySpan<byte> source = [.. written.Encoded, 0xAB];
            Wire.TryReadField(ref source, out var field, out var type, out var number, out var bytes).Should().BeTrue();
            (field, type, number).Should().Be((written.Field, written.Type, written.Number));
            bytes.ToArray().Should().Equal(written.Bytes);
            source.ToArray().Should().Equal(0xAB);
        }
    }

    [Fact]
    public void TryReadField_CutAnywhere_IsFalse()
    {
        foreach (var written in All())
            Enumerable
                .Range(0, written.Encoded.Length)
                .Should()
                .NotContain(length => IsField(written.Encoded.Take(length).ToArray()));
    }

    [Theory]
    [InlineData("0001")] // Field number 0 is invalid.
    [InlineData("020161")]
    [InlineData("0B00")] // This row starts a group, and the next row ends one.
    [InlineData("0C00")]
    [InlineData("0E00")] // Wire types 6 and 7 do not exist.
    [InlineData("0F00")]
    [InlineData("888080801000")] // The tag has 33 bits.
    [InlineData("088080808080808080808000")] // The varint has eleven bytes.
    [InlineData("0A818080801061")] // The length is 2^32 + 1.
    public void TryReadField_Invalid_IsFalse(string hex) => IsField(Convert.FromHexString(hex)).Should().BeFalse();

    private static bool IsField(ReadOnlySpan<byte> source) => Wire.TryReadField(ref source, out _, out _, out _, out _);

    private static IEnumerable<Written> All() =>
        _fields.SelectMany(static field =>
            _numbers
                .SelectMany(number =>
                    new Written[]
                    {
                        new(field, Wire.WireType.Varint, number, [], output => output.WriteUInt64(number)),
                        new(field, Wire.WireType.Fixed64, number, [], output => output.WriteFixed64(number)),
                        new(field, Wire.WireType.Fixed32, unchecked((uint)number), [], output =>
                            output.WriteFixed32(unchecked((uint)number))
                        ),
                    }
                )
                .Concat(
                    _lengths
                        .Select(static length =>
                            Enumerable.Range(1, length).Select(static i => unchecked((byte)i)).ToArray()
                        )
                        .Select(bytes => new Written(field, Wire.WireType.LengthDelimited, 0, bytes, output =>
                            output.WriteBytes(ByteString.CopyFrom(bytes))
                        ))
                )
        );

    private sealed record Written(
        int Field,
        Wire.WireType Type,
        ulong Number,
        byte[] Bytes,
        Action<CodedOutputStream> WriteValue
    )
    {
        public byte[] Encoded
        {
            get
            {
                using var encoded = new MemoryStream();
                using (var output = new CodedOutputStream(encoded, leaveOpen: true))
                {
                    output.WriteTag(Field, (WireFormat.WireType)Type);
                    WriteValue(output);
                }

                return encoded.ToArray();
            }
        }
    }
}
