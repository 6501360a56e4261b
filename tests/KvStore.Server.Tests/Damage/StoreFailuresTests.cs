using KvStore.Api;
using KvStore.Grpc;
using KvStore.Platform;

namespace KvStore.Server.Tests;

public sealed class StoreFailuresTests
{
    [Theory]
    [InlineData(StorageFailure.NoMemory, "memory")]
    [InlineData(StorageFailure.TooManyFiles, "file descriptors")]
    [InlineData(StorageFailure.PermissionDenied, "rights")]
    public void Read_ThatLacksAResource_IsUnavailable_AndNamesIt(StorageFailure failure, string resource)
    {
        var status = StoreFailures.StatusOf(new StorageException(failure, "read failed"));

        status.Should().NotBeNull();
        status.Value.Code.Should().Be(StatusCode.Unavailable);
        status.Value.Message.Should().Contain($"lacks the {resource}");
    }
}
