using Amazon.S3;
using Amazon.S3.Model;
using KvStore.Archive.Stores;
using KvStore.Platform;
using KvStore.Simulation;
using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>
/// Runs the same tests on each backend of the archive: local files, a real S3 server, and the simulator's in-memory
/// store.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class ArchiveStoreTests(Minio minio) : IClassFixture<Minio>, IDisposable
{
    private readonly TestFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData("memory")]
    [InlineData("files")]
    [InlineData("s3")]
    [InlineData("s3 without conditions")]
    public void Objects_AreCreatedOnce_ListedInOrder_AndDeleted(string kind)
    {
        var store = Open(kind);
        store.ListFolders().Should().BeEmpty();
        store.List("h/changes", "").Should().BeEmpty();
        store.Read("h/changes/1").Should().BeNull();

        foreach (var name in new[] { "h/changes/2", "h/changes/1", "h/changes/3", "h/changes2/1", "g/history" })
            store.TryCreate(name, new byte[] { 1, 2 }).Should().BeTrue();
        store.TryCreate("h/changes/1", new byte[] { 3 }).Should().BeFalse();

        store.Read("h/changes/1").Should().Equal(1, 2);
        store.ListFolders().Should().BeEquivalentTo("g", "h");
        store
            .List("h/changes", "h/changes/1")
            .Should()
            .Equal(new ListedObject("h/changes/2", 2), new ListedObject("h/changes/3", 2));
        store.List("h/changes", "h/changes/1", start: "2").Should().Equal(new ListedObject("h/changes/2", 2));
        store.Delete("h/changes/2");
        store.Delete("h/changes/2");
        store.List("h/changes", "").Select(listed => listed.Name).Should().Equal("h/changes/1", "h/changes/3");

        store.TryCreate("h/withdrawn/1", ReadOnlyMemory<byte>.Empty).Should().BeTrue();
        store.List("h/withdrawn", "").Should().Equal(new ListedObject("h/withdrawn/1", 0));
    }

    [Theory]
    [InlineData("files")]
    [InlineData("s3")]
    public async Task RacingUploads_HaveOneWinner(string kind)
    {
        var store = Open(kind, "race");
        for (var round = 0; round < 20; round++)
        {
            var name = $"h/changes/{round}";
            using var start = new Barrier(4);
            var won = await Task.WhenAll(
                Enumerable
                    .Range(0, 4)
                    .Select(rival =>
                        Task.Factory.StartNew(
                            () =>
                            {
                                start.SignalAndWait();
                                return store.TryCreate(name, new[] { (byte)rival });
                            },
                            CancellationToken.None,
                            TaskCreationOptions.LongRunning,
                            TaskScheduler.Default
                        )
                    )
            );

            won.Count(isWinner => isWinner).Should().Be(1);
            store.Read(name).Should().Equal((byte)Array.IndexOf(won, true));
        }
    }

    /// <summary>Also checks that the S3 server accepts the lifecycle rule from the manual.</summary>
    [Fact]
    public async Task S3_WithObjectLock_CreatesOnce_AndADeleteOnlyHidesTheObject()
    {
        using var administrator = minio.Administrator();
        await minio.AddLockedBucketAsync("locked");
        var rule = new LifecycleRule
        {
            Status = LifecycleRuleStatus.Enabled,
            Filter = new() { LifecycleFilterPredicate = new LifecyclePrefixPredicate { Prefix = "p/" } },
            NoncurrentVersionExpiration = new() { NoncurrentDays = 1 },
            Expiration = new() { ExpiredObjectDeleteMarker = true },
        };
        await administrator.PutLifecycleConfigurationAsync("locked", new LifecycleConfiguration { Rules = [rule] });
        using var store = Minio.Open(minio.Url("p", bucket: "locked"));

        (store.TryCreate("h/changes/1", new byte[3]), store.TryCreate("h/changes/1", new byte[1]))
            .Should()
            .Be((true, false));
        store.Delete("h/changes/1");

        store.Read("h/changes/1").Should().BeNull();
        store.List("h/changes", "").Should().BeEmpty();
        (await administrator.ListVersionsAsync("locked"))
            .Versions.Should()
            .ContainSingle(version => version.IsDeleteMarker != true)
            .Which.Size.Should()
            .Be(3);
    }

    [Fact]
    public void S3_ListsMoreThanOnePage()
    {
        using var store = Minio.Open(minio.Url("pages"));
        store.PageNames = 3;
        var names = Enumerable.Range(0, 12).Select(number => $"h/changes/{number:d4}").ToList();
        names.ForEach(name => store.TryCreate(name, new byte[1]));

        store.List("h/changes", names[1]).Select(listed => listed.Name).Should().Equal(names[2..]);
    }

    [Fact]
    public void S3_MissingBucketOrWrongSecret_IsAFailure_NotAMissingObject()
    {
        using var missing = Minio.Open(minio.Url("p", bucket: "missing"));
        using var denied = Minio.Open(minio.Url("p"), password: "wrong");

        Invoking(() => missing.Read("h/history"))
            .Should()
            .Throw<StorageException>()
            .WithMessage("cannot read s3://missing/p/h/history: status 404, NoSuchBucket: *does not exist*");
        Invoking(() => denied.ListFolders())
            .Should()
            .Throw<StorageException>()
            .WithMessage("cannot list s3://bucket/p/: status 403, SignatureDoesNotMatch: *signature*");
    }

    [Fact]
    public void Files_ArePrivate_AndWhatACrashLeftIsRemoved()
    {
        Directory.CreateDirectory(_folder.Combine("a/h/unfinished"));
        File.WriteAllText(_folder.Combine("a/h/unfinished/old"), "");
        File.SetLastWriteTimeUtc(_folder.Combine("a/h/unfinished/old"), DateTime.UtcNow.AddDays(-1));

        Open("files").TryCreate("h/changes/1", new byte[1]);

        Directory.GetFiles(_folder.Combine("a/h/unfinished")).Should().BeEmpty();
        new FileInfo(_folder.Combine("a/h/changes/1"))
            .UnixFileMode.Should()
            .Be(UnixFileMode.UserRead | UnixFileMode.UserWrite);
    }

    [Fact]
    public void Files_AFolderThatHasGone_IsMadeAgainOnlyForItsOwnObject()
    {
        var store = Open("files");
        store.TryCreate("h/changes/1", new byte[1]);
        Directory.Delete(_folder.Combine("a"), recursive: true);

        Invoking(() => store.TryCreate("h/changes/2", new byte[1]))
            .Should()
            .Throw<StorageException>()
            .Which.Failure.Should()
            .Be(StorageFailure.NotFound);

        store.TryCreate("h/history", new byte[1]);
        store.TryCreate("h/changes/1", new byte[1]).Should().BeTrue();
    }

    [Theory]
    [InlineData("/var/archive", "expected file:///PATH*")]
    [InlineData("file://relative", "expected file:///PATH*")]
    [InlineData("file:///a?secret", "a file URL has only a path")]
    [InlineData("s3://", "the name of a bucket*")]
    [InlineData("s3:///prefix", "the name of a bucket*")]
    [InlineData("s3://host:9000/bucket", "the name of a bucket*")]
    [InlineData("s3://key:se/cret@bucket/p", "credentials do not belong*")]
    [InlineData("s3://bucket/p?endpoint=http://key:secret%40host", "credentials do not belong*")]
    [InlineData("s3://secret--euw1-az1--x-s3/p", "*a directory bucket*")]
    [InlineData("s3://secret--euw1-az1--xa-s3/p", "*a directory bucket*")]
    [InlineData("s3://secret--table-s3", "*a table bucket*")]
    [InlineData("s3://secret--ol-s3", "*an Object Lambda access point*")]
    [InlineData("s3://secret.mrap/p", "*a Multi-Region Access Point*")]
    [InlineData("s3://arn:aws:s3:::secret/p", "*an ARN*")]
    [InlineData("s3://bucket/p?path-style=no", "the options are*path-style=false*")]
    [InlineData("s3://bucket/a/../b", "the prefix must not*")]
    [InlineData("s3://bucket/p?as-of=2026-03-01T10:00:00", "as-of needs a time with a zone*")]
    [InlineData("s3://bucket/p?as-of=secret", "as-of needs a time with a zone*")]
    [InlineData("s3://bucket/p?password=secret", "the options are*")]
    [InlineData("s3://bucket/p?endpoint=host:9000", "the options are*")]
    public void InvalidUrl_IsRefusedWithoutRepeatingIt(string url, string message) =>
        Invoking(() => ArchiveUrl.Parse(url))
            .Should()
            .Throw<FormatException>()
            .WithMessage(message)
            .Which.Message.Should()
            .NotContain("cret");

    private IArchiveStore Open(string kind, string prefix = "contract") =>
        kind switch
        {
            "memory" => new MemoryArchiveStore(),
            "files" => ArchiveUrl.Parse($"file://{_folder.Path}/a/").Open(),
            "s3" => Minio.Open(minio.Url($"{prefix}/a b/")),
            _ => Minio.Open(minio.Url("unconditional") + "&conditional-writes=false"),
        };
}
