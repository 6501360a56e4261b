using System.Security.Cryptography;
using Google.Protobuf;
using KvStore.Platform;
using KvStore.Platform.Linux;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.RocksDb;
using KvStore.StateMachine;
using KvStore.Testing;
using KvStore.Wal;

namespace KvStore.Node.Tests;

/// <summary>A member's directory with a real log and RocksDB, which a test starts without lanes.</summary>
internal sealed class RealMemberData : IDisposable
{
    private static readonly BootstrapPlan _plan = BootstrapPlan.Found([("m", ["http://m:2380"])], "test", "m");

    private readonly TestFolder _folder = new();

    public RealMemberData(StoreLayout layout = StoreLayout.Split)
    {
        Stores = new RocksOrderedStoreProvider(new RocksStoreOptions { Layout = layout });
        // With so little memory for entries, a start applies all committed entries itself.
        var wal = new WalOptions { SegmentBytes = 16 << 10, LoadedBytesMax = 1 };
        Options = new NodeOptions { DataDirectory = _folder.Combine("data"), Wal = wal };
    }

    public OsFileSystem Files { get; } = new(waitsForDisk: false);

    public IOrderedStoreProvider Stores { get; set; }

    public NodeOptions Options { get; set; }

    public string StorePath => StoreCatalog.Find(Files, Stores, Options.StoreDirectory)!;

    public string Manifest => Stores.ManifestOf(StorePath);

    /// <summary>A hash of all records of the store that <see cref="Fill"/> wrote, with its log applied.</summary>
    public string Written { get; private set; } = "";

    /// <summary>
    /// Writes several segments, and flushes the store three times, which starts no merge. Leaves the files as a kill
    /// does: the last entries are only in the log.
    /// </summary>
    public void Fill(bool keepsLog)
    {
        var prng = new Prng(1);
        var member = Start();
        for (var round = 0; round < 4; round++)
        {
            for (var i = 0; i < 35; i++)
                Put(member, prng);
            if (round == 3)
                break;
            member.Store.Store.Flush();
            member.Log.MarkFlushed(member.Log.LastIndex, start: keepsLog ? LogIndex.Zero : member.Log.LastIndex);
            member.Log.RemovePrefix(member.Log.FirstIndex.Previous);
        }

        Written = HashOf(member.Store.Store);
        var killed = Read();
        Close(member);
        Write(killed);
    }

    public MemberRestore Start()
    {
        static Action AtOnce(string name, Action work)
        {
            work();
            return static () => { };
        }

        return MemberRestore.Open(
            new StartPlatform(Files, Stores, NoTrace.Instance, AtOnce, Changes: null),
            Options,
            _plan,
            store => new Applier(store.Mvcc, store.Store, Options.Applier, NoTrace.Instance)
        );
    }

    public void Check() => MemberInspection.ReadAll(Files, Stores, Options);

    /// <summary>The content of each file but the locks, by its path.</summary>
    public SortedDictionary<string, byte[]> Read()
    {
        var files = new SortedDictionary<string, byte[]>(StringComparer.Ordinal);
        foreach (var path in Directory.GetFiles(Options.DataDirectory, "*", SearchOption.AllDirectories))
        {
            if (Path.GetFileName(path) != "LOCK")
                files[path] = File.ReadAllBytes(path);
        }

        return files;
    }

    /// <summary>Replaces the directory by these files.</summary>
    public void Write(SortedDictionary<string, byte[]> files)
    {
        Directory.Delete(Options.DataDirectory, recursive: true);
        foreach (var (path, content) in files)
        {
            Directory.CreateDirectory(Path.GetDirectoryName(path)!);
            File.WriteAllBytes(path, content);
        }
    }

    public void Dispose() => _folder.Dispose();

    public static void Close(MemberRestore member)
    {
        member.Store.Store.Dispose();
        member.Log.Dispose();
    }

    private static void Put(MemberRestore member, Prng prng)
    {
        var applier = member.Applier;
        foreach (var founding in member.Raft.Entries.Where(entry => entry.Index > applier.State.Index))
            applier.Apply(founding, default);
        var value = new byte[300];
        prng.Fill(value);
        var put = new PutRequest
        {
            Key = ByteString.CopyFromUtf8($"k{prng.Below(50)}"),
            Value = ByteString.CopyFrom(value),
        };
        var command = new ByteWriter();
        CommandWriter.Write(command, default, [], CommandKind.Put, put.ToByteArray());
        var term = new Term(2);
        var entry = new LogEntry(term, member.Log.LastIndex.Next, LogEntryKind.Command, command.WrittenSpan.ToArray());
        member.Log.Append(new HardState(term, MemberId.None, entry.Index), [entry]);
        member.Log.Sync();
        applier.Apply(entry, default);
        applier.Commit();
    }

    public static string HashOf(IOrderedStore store)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        using var scan = store.Scan([], []);
        while (scan.MoveNext())
        {
            hash.AppendData(scan.Key);
            hash.AppendData(scan.Value);
        }

        return Convert.ToHexString(hash.GetHashAndReset());
    }
}
