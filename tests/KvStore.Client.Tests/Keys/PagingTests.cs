using KvStore.TestServer;

namespace KvStore.Client.Tests;

public sealed class PagingTests
{
    [Fact]
    public async Task Values_ThatExceedOneAnswer_AreReadInSmallerPages_AlsoByALocalCopy()
    {
        await using var server = await KvStoreTestServer.StartAsync();
        using var client = new KvClient(new KvClientOptions { Endpoints = [server.Endpoint], ReceiveBytesMax = 5000 });
        var view = client.WithPrefix("app/");
        var keys = Enumerable.Range(10, 30).Select(static number => $"k{number}").ToList();
        await Task.WhenAll(keys.Select(key => view.Kv.PutAsync(key, new byte[1000])));

        var read = await view.Kv.ReadAllAsync(KeyRange.All).ToListAsync();
        await using var copy = await view.OpenLocalCopyAsync("k");

        read.Select(static entry => entry.Key.ToString()).Should().Equal(keys);
        copy.Current.Entries.Should().HaveCount(keys.Count);
    }
}
