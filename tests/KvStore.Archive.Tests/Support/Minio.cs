using System.Globalization;
using System.Net;
using Amazon.Runtime;
using Amazon.S3;
using Amazon.S3.Model;
using KvStore.Archive.Stores;
using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>
/// A real S3 server on loopback, with one bucket. Its clients get explicit keys and its endpoint, so the SDK asks no
/// other address.
/// </summary>
public sealed class Minio : IAsyncLifetime
{
    public const string User = "test-access-key";
    public const string Password = "test-secret-key";

    private readonly TestFolder _folder = new();
    private readonly string _address = string.Create(CultureInfo.InvariantCulture, $"127.0.0.1:{FreePorts.Take(1)[0]}");
    private ChildProcess? _server;

    /// <summary>The environment variables for child processes that use the AWS SDK.</summary>
    public static Dictionary<string, string> Variables =>
        new()
        {
            ["AWS_ACCESS_KEY_ID"] = User,
            ["AWS_SECRET_ACCESS_KEY"] = Password,
            ["AWS_REGION"] = "us-east-1",
        };

    public string Url(string prefix, string bucket = "bucket")
    {
        Assert.SkipWhen(
            _server is null,
            $"{Checkout.Minio} is missing: './build.sh test-e2e' brings it if micromamba is installed"
        );
        return $"s3://{bucket}/{prefix}?endpoint=http://{_address}&region=us-east-1";
    }

    /// <summary>
    /// Opens an S3 archive store, and turns off its short timeout for the first attempt of a request. A member would
    /// retry after that timeout, but a test does not.
    /// </summary>
    internal static S3ArchiveStore Open(string url, string password = Password) =>
        new((ArchiveUrl.OfBucket)ArchiveUrl.Parse(url), new BasicAWSCredentials(User, password))
        {
            Timeouts = { ShortMin = TimeSpan.MaxValue },
        };

    internal AmazonS3Client Administrator() =>
        new(
            new BasicAWSCredentials(User, Password),
            S3ArchiveStore.Configure((ArchiveUrl.OfBucket)ArchiveUrl.Parse(Url("")))
        );

    /// <summary>
    /// Creates a bucket with S3 Object Lock, which keeps each object version from being deleted for a day.
    /// </summary>
    internal async Task AddLockedBucketAsync(string name)
    {
        using var administrator = Administrator();
        await administrator.PutBucketAsync(
            new PutBucketRequest { BucketName = name, ObjectLockEnabledForBucket = true }
        );
        var retention = new ObjectLockRule
        {
            DefaultRetention = new() { Mode = ObjectLockRetentionMode.Compliance, Days = 1 },
        };
        await administrator.PutObjectLockConfigurationAsync(
            new()
            {
                BucketName = name,
                ObjectLockConfiguration = new() { ObjectLockEnabled = ObjectLockEnabled.Enabled, Rule = retention },
            }
        );
    }

    public async ValueTask InitializeAsync()
    {
        if (!File.Exists(Checkout.Minio))
            return;
        // MinIO treats each folder in its data directory as a bucket.
        Directory.CreateDirectory(_folder.Combine("data/bucket"));
        _server = ChildProcess.Start(
            Checkout.Minio,
            [
                "server",
                _folder.Combine("data"),
                "--address",
                _address,
                "--certs-dir",
                _folder.Combine("certs"),
                "--quiet",
            ],
            new Dictionary<string, string>
            {
                ["MINIO_ROOT_USER"] = User,
                ["MINIO_ROOT_PASSWORD"] = Password,
                ["MINIO_BROWSER"] = "off",
                // Keeps MinIO from checking online for a newer release.
                ["MINIO_UPDATE"] = "off",
                ["HOME"] = _folder.Path,
            }
        );
        using var http = new HttpClient();
        await Until.TrueAsync("MinIO is ready", async () =>
        {
            _server.HasExited.Should().BeFalse(_server.Output + _server.Errors);
            try
            {
                return (await http.GetAsync(new Uri($"http://{_address}/minio/health/cluster"))).StatusCode
                    == HttpStatusCode.OK;
            }
            catch (HttpRequestException)
            {
                return false;
            }
        });
    }

    public ValueTask DisposeAsync()
    {
        _server?.Dispose();
        _folder.Dispose();
        return ValueTask.CompletedTask;
    }
}
