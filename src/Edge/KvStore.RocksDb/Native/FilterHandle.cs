using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace KvStore.RocksDb;

/// <summary>
/// rocksdb_compactionfilter_t, which decides which keys a rewrite of files leaves out. It must outlive its database.
/// </summary>
internal sealed unsafe class FilterHandle : RocksHandle
{
    public FilterHandle()
    {
        var self = GCHandle.ToIntPtr(GCHandle.Alloc(this, GCHandleType.Weak));
        Own(RocksDbNative.rocksdb_compactionfilter_create(self, &Free, &Filter, &Name));
    }

    /// <summary>Runs on RocksDB's threads, and must not throw.</summary>
    public Func<ReadOnlySpan<byte>, bool> Removes { get; set; } = static _ => false;

    protected override void Destroy(nint pointer) => RocksDbNative.rocksdb_compactionfilter_destroy(pointer);

    [UnmanagedCallersOnly]
    private static byte Filter(
        nint self,
        int level,
        byte* key,
        nuint keyBytes,
        byte* value,
        nuint valueBytes,
        byte** newValue,
        nuint* newValueBytes,
        byte* isValueChanged
    )
    {
        var filter = (FilterHandle?)GCHandle.FromIntPtr(self).Target;
        var removes = filter is not null && filter.Removes(new ReadOnlySpan<byte>(key, (int)keyBytes));
        return removes ? (byte)1 : (byte)0;
    }

    [UnmanagedCallersOnly]
    private static void Free(nint self) => GCHandle.FromIntPtr(self).Free();

    // A UTF-8 literal lies in the program's image, so its address never changes.
    [UnmanagedCallersOnly]
    private static byte* Name(nint self) => (byte*)Unsafe.AsPointer(in "kvstore.DeadValues\0"u8[0]);
}
