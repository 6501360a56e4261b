using KvStore.Primitives;

namespace KvStore.Faults;

/// <summary>A machine's disk: ext4 in an image file, which needs root, or else a plain directory.</summary>
internal sealed class Disk(int machine, bool isImage)
{
    private readonly string _image = $"disk{machine}.img";
    private readonly string _copy = $"disk{machine}.copy";
    private readonly string _folder = $"disk{machine}";

    public string DataDirectory => $"{_folder}/data";

    /// <summary>
    /// With "discard", deleted files free their space in the image, so that it stays quick to copy. The kernel detaches
    /// the loop device when the last process in the mount namespace has exited.
    /// </summary>
    private string Mount => $"mount -o loop,discard,noinit_itable {_image} {_folder}";

    /// <summary>Gives the machine an empty disk.</summary>
    public Task FormatAsync() =>
        Shell.RunAsync(
            isImage
                ? $"""
                [ ! -d {_folder} ] || umount {_folder}
                mkdir -p {_folder}
                rm -f {_image}
                truncate -s 4G {_image}
                mkfs.ext4 -q -E lazy_itable_init=1,lazy_journal_init=1 {_image}
                {Mount}
                """
                : $"rm -rf {_folder}; mkdir {_folder}"
        );

    /// <summary>
    /// Copies the disk image, which lacks the data that is only in the page cache. The member must be frozen. If the
    /// kernel writes to the image meanwhile, the copy is inconsistent and is retried.
    /// </summary>
    public Task CopyDeviceAsync() =>
        Shell.RunAsync(
            $"""
            until changed=$(stat -c %y {_image}); cp --sparse=always {_image} {_copy}; [ "$changed" = "$(stat -c %y {_image})" ]; do :; done
            """
        );

    /// <summary>Replaces the disk image with its copy, to simulate a power cut. The member must have exited.</summary>
    public Task RestoreDeviceAsync() => Shell.RunAsync($"umount {_folder}; mv {_copy} {_image}; {Mount}");

    /// <summary>Flips a few bits in one of the member's files, and says where.</summary>
    public string FlipBits(Prng chance)
    {
        // Pick a file type first, so that types with many files do not dominate. Skip RocksDB's diagnostic LOG.
        var types = Directory
            .EnumerateFiles(DataDirectory, "*", SearchOption.AllDirectories)
            .Where(static path =>
                !Path.GetFileName(path).StartsWith("LOG", StringComparison.Ordinal) && UsedBytesOf(path) > 0
            )
            .Order(StringComparer.Ordinal)
            .GroupBy(TypeOf)
            .ToList();
        var withData = types.FindAll(static type => type.Key is ".wal" or ".sst");
        return FlipBitsIn(
            chance.Pick([.. chance.Pick(withData.Count > 0 && chance.Chance(2, 3) ? withData : types)]),
            chance
        );
    }

    /// <summary>Damages a table or the manifest of the member's store, and says how. The member must not run.</summary>
    public string DamageStore(Prng chance, bool removesFiles)
    {
        var stores = $"{DataDirectory}/member/snap";
        var store = $"{stores}/{File.ReadLines($"{stores}/stores").First().Split(' ')[1]}";
        var tables = Directory.GetFiles(store, "*.sst").Where(static path => UsedBytesOf(path) > 0).Order().ToList();
        var manifest = $"{store}/{File.ReadAllText($"{store}/CURRENT").TrimEnd()}";
        var path = tables.Count > 0 && chance.Chance(3, 4) ? chance.Pick(tables) : manifest;
        if (!removesFiles || chance.Chance(1, 3))
            return $"flipped bits in {FlipBitsIn(path, chance)}";
        if (chance.Chance(1, 2))
        {
            File.Delete(path);
            return $"removed {path}";
        }

        using var file = File.OpenHandle(path, FileMode.Open, FileAccess.ReadWrite);
        RandomAccess.SetLength(file, chance.Below(UsedBytesOf(path)));
        return $"cut {path}";
    }

    private static string FlipBitsIn(string path, Prng chance)
    {
        var usedBytes = UsedBytesOf(path);
        var offsets = Enumerable.Range(0, 1 + chance.Below(4)).Select(_ => chance.Below(usedBytes)).Distinct().ToList();
        using var file = File.OpenHandle(path, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);
        Span<byte> one = stackalloc byte[1];
        foreach (var offset in offsets)
        {
            RandomAccess.Read(file, one, offset);
            one[0] ^= (byte)(1 << chance.Below(8));
            RandomAccess.Write(file, one, offset);
        }

        return $"{path} at {string.Join(", ", offsets)} of {usedBytes} bytes";
    }

    private static string TypeOf(string path) =>
        Path.HasExtension(path) ? Path.GetExtension(path) : Path.GetFileName(path).Split('-')[0];

    /// <summary>Ignores trailing zeros, because a log segment ends with preallocated space.</summary>
    private static int UsedBytesOf(string path) => File.ReadAllBytes(path).AsSpan().LastIndexOfAnyExcept((byte)0) + 1;
}
