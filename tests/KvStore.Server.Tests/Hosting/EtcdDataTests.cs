using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>The server distinguishes etcd's data from its own, even if etcd was started on a KvStore directory by mistake.</summary>
public sealed class EtcdDataTests : IDisposable
{
    private readonly TestFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public void DatabaseOfEtcd_BesideOurStore_IsNoHindrance()
    {
        Directory.CreateDirectory(_folder.Combine("data/member/snap"));
        File.WriteAllText(_folder.Combine("data/member/snap/db"), "bolt");
        Invoking(() => EtcdData.Refuse(_folder.Combine("data"), null)).Should().ThrowExactly<StartException>();
        File.WriteAllText(_folder.Combine("data/member/snap/stores"), "");
        EtcdData.Refuse(_folder.Combine("data"), null);
    }

    [Theory]
    [InlineData(new byte[] { 4, 0, 0, 0, 0, 0, 0, 0x84, 8, 4, 16, 0 }, true)]
    [InlineData(new byte[] { 0x22, 0, 0, 0, 6, 0x9f, 0xc5, 0x74, 0, 0, 0, 0 }, false)]
    [InlineData(new byte[0], false)]
    public void LogOfEtcd_InADirectoryOfItsOwn_IsNamed(byte[] content, bool isEtcds)
    {
        var log = Directory.CreateDirectory(_folder.Combine("wal")).FullName;
        File.WriteAllBytes(Path.Combine(log, "0000000000000000-0000000000000000.wal"), content);
        var refusal = Record.Exception(() => EtcdData.Refuse(_folder.Combine("data"), log));
        (refusal is StartException && refusal.Message.Contains($"--wal-dir {log} is the log of etcd", StringComparison.Ordinal)).Should().Be(isEtcds);
        (refusal is not null).Should().Be(isEtcds);
    }
}
