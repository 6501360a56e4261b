using System.Globalization;
using Amazon.S3;
using Amazon.S3.Model;
using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>
/// Object Lock keeps the versions of an object, but lets anyone who may write put a new version or a delete marker on
/// top. The manual's remedy is to read the bucket as it was before.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class IntruderTests(Minio minio) : IClassFixture<Minio>, IDisposable
{
    private const string Bucket = "locked";

    private readonly TestFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task Archive_WhoseObjectsWereOverwrittenOrDeleted_IsRestoredAsOfAnEarlierTime()
    {
        await minio.AddLockedBucketAsync(Bucket);
        var url = minio.Url("a b", Bucket);
        var archive = new ArchivedCluster(1, ArchivedCluster.Hurried).UntilArchived();
        archive.Write(2);
        archive.Run(15);
        archive.Put("/app/config", "good");
        archive.UntilArchived();
        var names = archive.Store.Names("");
        using var store = Minio.Open(url);
        names.ForEach(name => store.TryCreate(name, archive.Store.Objects[name]));
        using var administrator = minio.Administrator();
        var forged = ArchiveNames.OfSegment(archive.History, 1000);
        store.TryCreate(forged, new byte[1]);
        await UntilLaterAsync(administrator);
        store.Delete(forged);
        var before = await UntilLaterAsync(administrator);

        foreach (var name in names.Append(forged))
        {
            await OverwriteAsync(administrator, name);
            await OverwriteAsync(administrator, name);
        }

        names.Where(static (_, slot) => slot % 2 == 0).ToList().ForEach(store.Delete);
        var kvctl = new Kvctl { Environment = Minio.Variables };
        (await kvctl.RunAsync("archive", "verify", url)).ExitCode.Should().Be(1);

        var earlier = string.Create(CultureInfo.InvariantCulture, $"{url}&as-of={before:O}");
        var verified = await kvctl.RunAsync("archive", "verify", earlier);
        verified.ExitCode.Should().Be(0, verified.Errors);
        var restored = await kvctl.RunAsync(
            "archive",
            "restore",
            earlier,
            "--to-snapshot",
            _folder.Combine("latest.db")
        );
        restored.ExitCode.Should().Be(0, restored.Errors);

        // With a small page size for S3 listings, the versions of one object come in several responses.
        using var past = Minio.Open(earlier);
        past.PageNames = 2;
        using var reader = new ArchiveReader(past, archive.History, ArchiveKeys.None);
        Simulation.StateText.Of(ArchiveReplay.To(reader, ArchiveMoment.Latest)).Should().Be(archive.State);
        past.Read(forged).Should().BeNull();
        Invoking(() => past.Delete(names[0])).Should().Throw<Platform.StorageException>();
        Invoking(() => past.TryCreate("new", new byte[1])).Should().Throw<Platform.StorageException>();
    }

    [Fact]
    public async Task Member_RefusesToArchiveIntoThePast()
    {
        string[] flags = ["--archive-url", minio.Url("p") + "&as-of=2026-03-01T10:00:00Z"];

        var result = await ChildProcess.RunAsync(
            Checkout.Server,
            ["check", "--data-dir", _folder.Combine("data"), .. flags],
            environment: Minio.Variables
        );

        result.ExitCode.Should().NotBe(0);
        (result.Output + result.Errors).Should().Contain("as-of is only for reading");
    }

    private static Task<PutObjectResponse> OverwriteAsync(AmazonS3Client client, string name) =>
        client.PutObjectAsync(
            new PutObjectRequest
            {
                BucketName = Bucket,
                Key = "a b/" + name,
                ContentBody = "abc",
                MD5Digest = "kAFQmDzST7DWlj99KOF/cg==",
                UseChunkEncoding = false,
            }
        );

    /// <summary>
    /// Returns the time of the bucket's last change. It first waits until the clock has passed that time, so that any
    /// further change gets a later timestamp.
    /// </summary>
    private static async Task<DateTime> UntilLaterAsync(AmazonS3Client client)
    {
        var versions = (await client.ListVersionsAsync(Bucket)).Versions;
        var last = versions.Max(static version => version.LastModified!.Value).ToUniversalTime();
        await Until.TrueAsync("a later time", () => Task.FromResult(DateTime.UtcNow > last.AddMilliseconds(2)));
        return last;
    }
}
