using System.Net;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>A preloaded library holds up listen(2) for the member's client port until a file exists.</summary>
[Trait("Tier", "e2e")]
public sealed class LateClientPortTests
{
    private const string Source = """
        #include <netinet/in.h>
        #include <stdio.h>
        #include <stdlib.h>
        #include <sys/syscall.h>
        #include <unistd.h>
        int listen(int socket, int backlog) {
            struct sockaddr_in address = {0};
            socklen_t length = sizeof address;
            getsockname(socket, (struct sockaddr *)&address, &length);
            if (address.sin_family == AF_INET && ntohs(address.sin_port) == atoi(getenv("HELD_PORT"))) {
                fputs("the port is held\n", stderr);
                while (access(getenv("HELD_UNTIL"), F_OK) != 0) usleep(10000);
            }
            return syscall(SYS_listen, socket, backlog);
        }
        """;

    private const string Closed = "the client ports are not open yet";

    [Fact]
    public async Task MetricsPort_SaysReady_OnlyWhenTheClientPortIsOpen()
    {
        using var folder = new TestFolder();
        var library = folder.Combine("listen.so");
        await File.WriteAllBytesAsync(library, await HangingDisk.CompileAsync(Source));
        var metrics = $"http://127.0.0.1:{FreePorts.Take(1)[0]}";
        using var plain = ServerProcess.OneMember(
            Checkout.Server,
            folder.Combine("data"),
            "--listen-metrics-urls",
            metrics
        );
        var environment = new Dictionary<string, string>
        {
            ["LD_PRELOAD"] = library,
            ["HELD_PORT"] = $"{plain.ClientPort}",
            ["HELD_UNTIL"] = folder.Combine("open"),
        };
        using var member = plain.In(environment);
        using var http = new HttpClient();
        member.Start();
        await Until.TrueAsync(
            () => member.Process.Errors.Contains("the port is held", StringComparison.Ordinal),
            Timeouts.Longer
        );

        await Until.TrueAsync(NamesTheClosedPortAsync, Timeouts.Longer);
        await File.WriteAllTextAsync(folder.Combine("open"), "");
        await Until.TrueAsync(IsReadyAsync, Timeouts.Longer);

        async Task<bool> NamesTheClosedPortAsync()
        {
            using var answer = await http.GetAsync(new Uri(metrics + "/readyz"));
            answer.StatusCode.Should().Be(HttpStatusCode.ServiceUnavailable);
            var checks = await answer.Content.ReadAsStringAsync();
            return checks.Contains(Closed, StringComparison.Ordinal);
        }

        async Task<bool> IsReadyAsync()
        {
            using var answer = await http.GetAsync(new Uri(metrics + "/readyz"));
            return answer.IsSuccessStatusCode;
        }
    }
}
