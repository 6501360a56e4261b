using KvStore.Testing;

namespace KvStore.Machines.Tests;

/// <summary>
/// Kubernetes' own API server, controllers and scheduler, on loopback. The API server keeps its data in a KvStore
/// member.
/// </summary>
internal sealed class ControlPlane : IDisposable
{
    private static readonly string _programs = Path.Combine(Checkout.Root, ".cache/kubernetes/bin");

    private readonly TestFolder _folder = new();
    private readonly Stack<IDisposable> _processes = new();

    public static string Kubectl { get; } = Path.Combine(_programs, "kubectl");

    public string Configuration => _folder.Combine("kubeconfig");

    public async Task StartAsync()
    {
        var store = ServerProcess.OneMember(
            Path.Combine(Checkout.Root, ".cache/publish/kvstore"),
            _folder.Combine("store")
        );
        _processes.Push(store);
        store.Start();
        await store.UntilReadyAsync();

        await TestCertificates.MakeAsync(_folder.Path, "ca");
        await TestCertificates.MakeAsync(_folder.Path, "member", "api", "127.0.0.1");
        var port = FreePorts.Take(1)[0];
        await File.WriteAllTextAsync(
            Configuration,
            $$"""
            apiVersion: v1
            kind: Config
            clusters: [{name: test, cluster: {server: "https://127.0.0.1:{{port}}", certificate-authority: ca.crt} }]
            users: [{name: test, user: {client-certificate: api.crt, client-key: api.key} }]
            contexts: [{name: test, context: {cluster: test, user: test} }]
            current-context: test
            """
        );
        Start(
            "kube-apiserver",
            "--etcd-servers=http://" + store.Endpoint,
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
            "--disable-admission-plugins=TaintNodesByCondition"
        );
        await Host.RunAsync(
            "sh",
            "-c",
            ShellText.Until($"'{Kubectl}' --kubeconfig '{Configuration}' get --raw /readyz")
        );

        string[] common = ["--kubeconfig=kubeconfig", "--leader-elect=false", "--secure-port=0"];
        Start("kube-scheduler", common);
        Start(
            "kube-controller-manager",
            [
                .. common,
                "--flex-volume-plugin-dir=plugins",
                "--controllers=statefulset,serviceaccount,persistentvolume-binder,pvc-protection,disruption,garbagecollector",
            ]
        );
    }

    public Task<ProcessResult> AttemptAsync(string[] arguments, string input = "") =>
        ChildProcess.RunAsync(
            Kubectl,
            ["--kubeconfig", Configuration, "--cache-dir", _folder.Combine("cache"), .. arguments],
            input,
            limit: TimeSpan.FromMinutes(2)
        );

    /// <summary>A client for frequent calls, for which starting kubectl would take too long.</summary>
    public async Task<HttpClient> ConnectAsync()
    {
        var port = FreePorts.Take(1)[0];
        Start("kubectl", "--kubeconfig=kubeconfig", "proxy", $"--port={port}");
        var address = new Uri($"http://127.0.0.1:{port}/api/v1/");
        await Host.RunAsync("sh", "-c", ShellText.Until($"curl -sf --noproxy '*' {address}"));
        return new HttpClient { BaseAddress = address };
    }

    public void Dispose()
    {
        while (_processes.TryPop(out var process))
            process.Dispose();
        _folder.Dispose();
    }

    private void Start(string program, params string[] arguments) =>
        _processes.Push(ChildProcess.Start(Path.Combine(_programs, program), arguments, folder: _folder.Path));
}
