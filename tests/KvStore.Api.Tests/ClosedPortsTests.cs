namespace KvStore.Api.Tests;

public sealed class ClosedPortsTests
{
    [Fact]
    public async Task Member_BeforeItsClientPortsOpen_IsAliveButNotReady()
    {
        await using var host = await ApiHost.StartAsync(new ApiOptions { Time = TimeProvider.System });
        var health = host.Services.HealthEndpoint;
        var ports = new TaskCompletionSource();
        health.ClientPortsOpen = ports.Task;

        (await ProbeAsync(isReadiness: false)).Should().Equal(200, 200);
        (await ProbeAsync(isReadiness: true)).Should().Equal(503, 503);
        ports.SetResult();
        (await ProbeAsync(isReadiness: true)).Should().Equal(200, 200);

        async Task<int[]> ProbeAsync(bool isReadiness)
        {
            var checks = health.AnswerChecksAsync(isReadiness, only: null, [], isVerbose: false).AsTask();
            var plain = await health.AnswerAsync([], isSerializable: !isReadiness);
            return [plain.StatusCode, (await checks).StatusCode];
        }
    }
}
