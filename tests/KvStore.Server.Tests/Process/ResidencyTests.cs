using System.Globalization;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>--memory-mlock, --memory-bytes and --warning-unary-request-duration on a running member.</summary>
[Trait("Tier", "e2e")]
public sealed class ResidencyTests
{
    /// <summary>StartAsInEtcdTests covers --memory-mlock when the system's limit of locked memory is too low.</summary>
    [Fact]
    public async Task MemoryLock_WithinTheLimit_IsTaken()
    {
        using var folder = new TestFolder();
        using var member = ServerProcess.OneMember(Checkout.Server, folder.Combine("data"), "--memory-mlock");
        member.Start();
        await member.UntilReadyAsync();
        Assert.SkipWhen(
            member.Process.Errors.Contains("cannot lock the memory", StringComparison.Ordinal),
            "this user may not lock enough memory"
        );

        var status = await File.ReadAllLinesAsync(
            string.Create(CultureInfo.InvariantCulture, $"/proc/{member.Process.Id}/status")
        );
        var locked = status
            .Single(line => line.StartsWith("VmLck:", StringComparison.Ordinal))
            .Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries)[1];
        long.Parse(locked, CultureInfo.InvariantCulture).Should().BeGreaterThan(0, "no memory is locked");
    }

    /// <summary>
    /// The member logs how it divides --memory-bytes. It reads the heap's share back from the runtime.
    /// </summary>
    [Fact]
    public async Task MemoryBytes_IsDividedIntoShares()
    {
        using var folder = new TestFolder();
        using var member = ServerProcess.OneMember(
            Checkout.Server,
            folder.Combine("data"),
            "--memory-bytes=2147483648"
        );
        member.Start();
        await member.UntilReadyAsync();
        member
            .Process.Errors.Should()
            .Contain(
                "\"msg\":\"set the memory limits\",\"heap-bytes-max\":1501560832,\"block-cache-bytes\":268435456,\"write-buffer-bytes\":50331648"
            );
    }

    /// <summary>The heap limit of 0x6000000 (96 MiB) is what the runtime sets in a container of 128 MiB.</summary>
    [Fact]
    public async Task HeapLimit_OfTheRuntime_GivesTheBudget()
    {
        using var folder = new TestFolder();
        using var member = ServerProcess
            .OneMember("/usr/bin/env", folder.Combine("data"))
            .Behind("DOTNET_GCHeapHardLimit=6000000", Checkout.Server);
        member.Start();
        await member.UntilReadyAsync();
        member.Process.Errors.Should().Contain("\"heap-bytes-max\":92274688,");
        using var http = new HttpClient();
        (await http.GetStringAsync(new Uri($"http://{member.Endpoint}/metrics")))
            .Should()
            .Contain("\nkvstore_memory_budget_bytes 134217728\n")
            .And.Contain("\nkvstore_memory_keys_ratio 0.0")
            .And.Contain("\nkvstore_memory_clients_ratio 0.0");
    }

    [Theory]
    [InlineData("1us", true)]
    [InlineData("0s", false)]
    [InlineData("1h", false)]
    public async Task SlowCall_IsLogged_WithItsKeyAndWithoutItsValue(string limit, bool isLogged)
    {
        using var folder = new TestFolder();
        using var member = ServerProcess.OneMember(
            Checkout.Server,
            folder.Combine("data"),
            "--warning-unary-request-duration",
            limit
        );
        member.Start();
        await member.UntilReadyAsync();

        (
            await Kvctl.Plain.RunAsync(
                "--endpoints",
                member.Endpoint,
                "--command-timeout=1m",
                "put",
                "a-key",
                "a-secret-value"
            )
        )
            .ExitCode.Should()
            .Be(0);
        await member.TerminateAsync();

        member.Process.Errors.Contains("\"msg\":\"request stats\"", StringComparison.Ordinal).Should().Be(isLogged);
        member
            .Process.Errors.Contains("\"response type\":\"/etcdserverpb.KV/Put\"", StringComparison.Ordinal)
            .Should()
            .Be(isLogged);
        member
            .Process.Errors.Contains(
                """
                "request content":"key:\"a-key\" value_size:14 "
                """,
                StringComparison.Ordinal
            )
            .Should()
            .Be(isLogged);
        member.Process.Errors.Should().NotContain("a-secret");
    }
}
