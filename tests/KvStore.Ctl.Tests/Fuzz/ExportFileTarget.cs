using System.Text;
using Google.Protobuf;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>
/// The input is a file for `kvctl import`. The keys of an accepted file must survive being written and read again.
/// </summary>
public sealed class ExportFileTarget : FuzzTarget
{
    public override IEnumerable<string> Words =>
        ["\"key_base64\":", "\"prefix_base64\":", "\"more\":true", "\"ttl\":", "\\ud800", "\\u0000", "1e400", "null"];

    public override IEnumerable<byte[]> StartingInputs() =>
        [
            ExportFiles.Write(
                ByteString.CopyFromUtf8("a"),
                [ExportFiles.Record("a", "é\n"), ExportFiles.Record("a\0", "\u0001", lease: 7, ttl: 60)]
            ),
            [.. Encoding.Unicode.Preamble, .. Encoding.Unicode.GetBytes(ExportFiles.Of("a", "b=c"))],
            Encoding.UTF8.GetBytes(ExportFileTests.OfEtcdctl),
        ];

    protected override bool Read(byte[] input)
    {
        List<KeyRecord> records;
        try
        {
            records = ExportFiles.Read(input);
        }
        catch (CtlException refused) when (refused.Code == ExitCode.InvalidInput)
        {
            return false;
        }

        Assert.Equal(records, ExportFiles.Read(ExportFiles.Write(ByteString.Empty, records)));
        return true;
    }
}
