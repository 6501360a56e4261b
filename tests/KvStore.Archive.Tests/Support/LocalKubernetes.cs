using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>
/// Kubernetes' own API server on loopback, which stores its objects at the given endpoints. Its programs run in the
/// given folder.
/// </summary>
internal sealed class LocalKubernetes(TestFolder folder, params string[] endpoints) : IDisposable
{
    private static readonly string _programs = Path.Combine(Checkout.Root, ".cache/kubernetes/bin");

    private ChildProcess? _api;

    public static void SkipUnlessAskedFor() =>
        Assert.SkipUnless(
            Environment.GetEnvironmentVariable("KVSTORE_KUBERNETES") == "1",
            "a longer test: set KVSTORE_KUBERNETES=1"
        );

    public async Task StartAsync(params string[] flags)
    {
        var port = await WriteConfigurationAsync();
        _api = Start(
            "kube-apiserver",
            [
                "--etcd-servers=" + string.Join(',', endpoints.Select(static endpoint => "http://" + endpoint)),
                "--bind-address=127.0.0.1",
                "--advertise-address=127.0.0.1",
                $"--secure-port={port}",
                "--endpoint-reconciler-type=none",
                "--tls-cert-file=api.crt",
                "--tls-private-key-file=api.key",
                "--client-ca-file=ca.crt",
                "--anonymous-auth=false",
                "--service-account-key-file=api.crt",
                "--service-account-signing-key-file=api.key",
                "--service-account-issuer=https://localhost",
                .. flags,
            ]
        );
        await Until.TrueAsync("the API server is ready", async () =>
        {
            _api.HasExited.Should().BeFalse(_api.Errors);
            return await AttemptAsync("get --raw /readyz") is not null;
        });
    }

    public ChildProcess Start(string program, params string[] words) =>
        ChildProcess.Start(Path.Combine(_programs, program), words, folder: folder.Path);

    public ChildProcess Kubectl(string words) =>
        Start("kubectl", ["--kubeconfig=kubeconfig", "--cache-dir=cache", .. words.Split(' ')]);

    /// <summary>The output of kubectl, or null if it fails.</summary>
    public async Task<string?> AttemptAsync(string words) =>
        await RunAsync(words) is { ExitCode: 0 } result ? result.Output : null;

    public async Task<string> SucceedAsync(string words)
    {
        var result = await RunAsync(words);
        result.ExitCode.Should().Be(0, $"kubectl {words}: {result.Errors}");
        return result.Output;
    }

    public void Dispose() => _api?.Dispose();

    private async Task<ProcessResult> RunAsync(string words)
    {
        using var kubectl = Kubectl(words);
        await kubectl.WaitForExitAsync(TimeSpan.FromMinutes(2));
        return new ProcessResult(kubectl.ExitCode, kubectl.Output, kubectl.Errors);
    }

    private async Task<int> WriteConfigurationAsync()
    {
        await TestCertificates.MakeAsync(folder.Path, "ca");
        await TestCertificates.MakeAsync(folder.Path, "member", "api", "127.0.0.1");
        var port = FreePorts.Take(1)[0];
        await File.WriteAllTextAsync(
            folder.Combine("kubeconfig"),
            $$"""
            apiVersion: v1
            kind: Config
            clusters: [{name: test, cluster: {server: "https://127.0.0.1:{{port}}", certificate-authority: ca.crt} }]
            users: [{name: test, user: {client-certificate: api.crt, client-key: api.key} }]
            contexts: [{name: test, context: {cluster: test, user: test} }]
            current-context: test
            """
        );
        return port;
    }
}
