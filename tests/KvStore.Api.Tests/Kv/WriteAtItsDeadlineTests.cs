using KvStore.Protocol;

namespace KvStore.Api.Tests;

/// <summary>
/// etcd's Go client sends a write again after DeadlineExceeded or Canceled, unless its own timer has fired. So a write
/// that was proposed must not end with these codes. The caller here has no timer, like a client whose timer is late.
/// </summary>
public sealed class WriteAtItsDeadlineTests
{
    [Fact]
    public async Task Put_StillUncommittedAtItsDeadline_IsAnsweredWithACodeThatNoClientRetries()
    {
        await using var host = await ApiHost.StartAsync();
        host.Member.HoldsReplies = true;
        using var caller = new PlainCaller(host.Http.BaseAddress!.Port);

        PlainAnswer? answer = null;
        // Retries with ever longer deadlines, because on a busy machine a short deadline passes before the server has
        // read the request.
        for (var millis = 50; host.Member.Proposals == 0; millis *= 2)
            answer = await caller.CallAsync("KV/Put", KvServiceTests.Put("k", "v"), ("grpc-timeout", $"{millis}m"));

        (answer!.Status, answer.Message).Should().Be(("14", EtcdErrors.Timeout.Text));
    }
}
