using System.Security.Cryptography;
using System.Text;
using KvStore.EtcdFormat;
using KvStore.Platform;
using KvStore.Platform.Linux;

namespace KvStore.Ctl;

/// <summary>
/// The file that `cluster restore` writes and `member restore` reads: a plan and its data (ADR 0051).
/// </summary>
/// <remarks>
/// <code>
/// "kvstore restore\n"
/// the plan, as one line of JSON, and "\n"
/// a snapshot, which ends with its own SHA-256
/// the seal: the SHA-256 of the two lines and of the snapshot's SHA-256
/// </code>
/// So the plan can be checked, and tied to its data, without reading the data. Later formats must keep the seal.
/// </remarks>
internal sealed class RestoreFile : IDisposable
{
    private const int SumBytes = SHA256.HashSizeInBytes;

    /// <summary>Enough for the plan of thousands of members.</summary>
    private const int HeadBytesMax = 1 << 20;

    private readonly string _path;
    private readonly ReadOnlyFile _snapshot;

    private RestoreFile(string path, RestorePlan plan, ReadOnlyFile snapshot) =>
        (_path, Plan, _snapshot) = (path, plan, snapshot);

    public RestorePlan Plan { get; }

    private static ReadOnlySpan<byte> Title => "kvstore restore\n"u8;

    /// <summary>Completes on the calling thread, which may own the snapshot's store.</summary>
    public static Task<long> WriteAsync(FileStream file, RestorePlan plan, IEnumerable<ReadOnlyMemory<byte>> snapshot)
    {
        byte[] head = [.. Title, .. Encoding.UTF8.GetBytes(plan.ToLine() + "\n")];
        file.Write(head);
        byte[] end = [];
        foreach (var piece in snapshot)
        {
            file.Write(piece.Span);
            OutputFiles.BeginWriteBack(file);
            end = [.. EndOf(end), .. EndOf(piece.Span)];
        }

        file.Write(SealOf(head, EndOf(end)));
        return Task.FromResult(file.Position);

        static ReadOnlySpan<byte> EndOf(ReadOnlySpan<byte> bytes) => bytes[Math.Max(0, bytes.Length - SumBytes)..];
    }

    public static bool IsOne(IFile file)
    {
        Span<byte> start = stackalloc byte[Title.Length];
        return start[..file.ReadAt(0, start)].SequenceEqual(Title);
    }

    /// <summary>Checks the plan, but not yet the data.</summary>
    public static RestoreFile Open(string path, CancellationToken stopping)
    {
        var file = new ReadOnlyFile(path) { Stopping = stopping };
        try
        {
            if (!IsOne(file))
                throw Outcome.Refusal(
                    $"{path} is not a file of \"kvctl cluster restore\", or was packed or changed on its way; "
                        + "run that command on the administrator's machine, and copy its file as it is"
                );
            var head = ReadHead(file) ?? throw Outcome.Refusal(Damaged(path));
            var plan = RestorePlan.Read(Encoding.UTF8.GetString(head.AsSpan(Title.Length)), path, Damaged(path));
            return new RestoreFile(path, plan, file.Slice(head.Length, file.Length - head.Length - SumBytes));
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    /// <summary>Reads all of the data, and returns it if its hash is right.</summary>
    public SnapshotSource CheckedSnapshot()
    {
        try
        {
            var source = SnapshotSource.Open(_snapshot, _path);
            source.CheckSum();
            return source;
        }
        catch (StorageException failed) when (failed.Failure == StorageFailure.Corrupt)
        {
            throw Outcome.Refusal(Damaged(_path));
        }
    }

    /// <inheritdoc cref="ReadOnlyFile.Progress"/>
    public string Progress() => _snapshot.Progress();

    public void Dispose() => _snapshot.Dispose();

    /// <summary>The two lines. Null unless the seal fits them.</summary>
    private static byte[]? ReadHead(ReadOnlyFile file)
    {
        var start = new byte[Math.Min(file.Length, HeadBytesMax)];
        file.ReadAt(0, start);
        var headBytes = Array.IndexOf(start, (byte)'\n', Title.Length) + 1;
        var sums = new byte[2 * SumBytes];
        if (headBytes == 0 || file.Length < headBytes + sums.Length)
            return null;
        file.ReadAt(file.Length - sums.Length, sums);
        var head = start[..headBytes];
        return SealOf(head, sums.AsSpan(0, SumBytes)).SequenceEqual(sums.AsSpan(SumBytes..)) ? head : null;
    }

    private static byte[] SealOf(byte[] head, ReadOnlySpan<byte> snapshotSum) =>
        SHA256.HashData([.. head, .. snapshotSum]);

    private static string Damaged(string path) =>
        $"{path} is damaged or incomplete; copy it from the administrator's machine again";
}
