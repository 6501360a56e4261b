using KvStore.Benchmarks;
using KvStore.Testing;

namespace KvStore.Load.Tests;

/// <summary>
/// Kubernetes' controller manager or scheduler, with leader election. It updates its Lease every 2 s, and exits after
/// 10 s without success.
/// </summary>
internal sealed class ElectedComponent : IDisposable
{
    private readonly string _name;
    private readonly ChildProcess _process;

    public ElectedComponent(string name, MeasuredCluster store, ApiServer api, params string[] flags)
    {
        _name = name;
        var certificates = store.Certificates!;
        var configuration = Path.Combine(store.Folder, name + ".yaml");
        // The API server gives priority to leader elections only under the component's usual user name.
        File.WriteAllText(
            configuration,
            $$"""
            apiVersion: v1
            kind: Config
            clusters:
            - name: test
              cluster: {server: "{{api.Http.BaseAddress}}", certificate-authority: "{{certificates.CaFile}}"}
            users:
            - name: test
              user:
                client-certificate: "{{certificates.CertificateFile}}"
                client-key: "{{certificates.KeyFile}}"
                as: "system:{{name}}"
            contexts: [{name: test, context: {cluster: test, user: test} }]
            current-context: test
            """
        );
        var program = Path.Combine(Path.GetDirectoryName(ApiServer.Program)!, name);
        string[] words = [$"--kubeconfig={configuration}", "--leader-elect=true", "--secure-port=0", .. flags];
        _process = ChildProcess.Start(program, words, folder: store.Folder);
    }

    public async Task UntilLeaderAsync()
    {
        bool Leads() => _process.Errors.Contains("successfully acquired lease", StringComparison.OrdinalIgnoreCase);
        await Until.TrueAsync(() => Leads() || _process.HasExited, details: () => _process.Errors);
        Assert.False(_process.HasExited, $"{_name} exited: {_process.Errors}");
    }

    /// <summary>
    /// Reports whether the component has exited, and each error or timeout that its leader election has logged.
    /// </summary>
    public IEnumerable<string> Faults()
    {
        var log = _process.Errors.Split('\n', StringSplitOptions.RemoveEmptyEntries);
        if (_process.HasExited)
            yield return $"{_name} exited: {log[^1]}";
        foreach (var line in log)
        {
            if (line.StartsWith('E') && line.Contains("leaderelection.go", StringComparison.Ordinal))
                yield return $"{_name}: {line}";
        }
    }

    public void Dispose() => _process.Dispose();
}
