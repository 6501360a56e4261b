using System.Net;
using KvStore.Grpc.Client;
using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>A real Patroni with its PostgreSQL, on loopback. The nodes that use one store form one cluster.</summary>
internal sealed class PatroniNode : IDisposable
{
    private static readonly string _postgres = Path.Combine(Checkout.Root, ".cache/postgresql/bin");
    private static readonly string _library = Path.Combine(
        Checkout.Root,
        ".cache/patroni/usr/lib/python3/dist-packages"
    );
    private static readonly HttpClient _http = new();

    /// <summary>
    /// PostgreSQL refuses to run as root, and outlives a killed Patroni. In these namespaces it has another user's ID,
    /// and ends with Patroni.
    /// </summary>
    private static readonly string[] _namespaces =
    [
        "--map-user=65534",
        "--map-group=65534",
        "--ipc",
        "--pid",
        "--mount-proc",
        "--kill-child",
    ];

    private readonly TestFolder _folder = new();
    private readonly string _name;
    private readonly int _apiPort;
    private readonly int _sqlPort;
    private readonly ChildProcess _patroni;

    /// <summary>Without <paramref name="tls"/>, the node uses plain HTTP.</summary>
    public PatroniNode(string name, IEnumerable<string> endpoints, TlsClientOptions? tls)
    {
        _name = name;
        (_apiPort, _sqlPort) = FreePorts.TakePair();
        File.WriteAllText(_folder.Combine("patroni.yml"), Configuration(endpoints, tls));
        _patroni = ChildProcess.Start(
            "unshare",
            [.. _namespaces, "/usr/bin/python3", "-m", "patroni", "patroni.yml"],
            new Dictionary<string, string> { ["PYTHONPATH"] = _library },
            _folder.Path
        );
    }

    public string Log => $"--- {_name}\n{_patroni.Errors}{_patroni.Output}";

    /// <summary>True if this node holds the leader's key, and its PostgreSQL takes writes.</summary>
    public Task<bool> IsPrimaryAsync() => CallAsync(HttpMethod.Get, "primary", "");

    /// <summary>Asks this primary to hand over. The nodes arrange that through the store. False if refused.</summary>
    public Task<bool> TrySwitchOverAsync(PatroniNode to) =>
        CallAsync(HttpMethod.Post, "switchover", $$"""{"leader": "{{_name}}", "candidate": "{{to._name}}"}""");

    public async Task<bool> TrySqlAsync(string statement)
    {
        var connection = $"host=127.0.0.1 port={_sqlPort} user=postgres";
        var result = await ChildProcess.RunAsync(Path.Combine(_postgres, "psql"), ["-X", "-c", statement, connection]);
        return result.ExitCode == 0;
    }

    public void Dispose()
    {
        _patroni.Dispose();
        _folder.Dispose();
    }

    private async Task<bool> CallAsync(HttpMethod method, string path, string body)
    {
        if (_patroni.HasExited)
            Assert.Fail($"Patroni has exited\n{Log}");
        using var request = new HttpRequestMessage(method, $"http://127.0.0.1:{_apiPort}/{path}");
        request.Content = new StringContent(body);
        try
        {
            using var response = await _http.SendAsync(request);
            return response.StatusCode == HttpStatusCode.OK;
        }
        catch (HttpRequestException)
        {
            return false;
        }
    }

    private string Configuration(IEnumerable<string> endpoints, TlsClientOptions? tls) =>
        $"""
            scope: soak
            name: {_name}
            etcd3:
              hosts: {string.Join(',', endpoints)}
              protocol: {(tls is null ? "http" : "https")}
              cacert: {tls?.CaFile}
              cert: {tls?.CertificateFile}
              key: {tls?.KeyFile}
            restapi:
              listen: 127.0.0.1:{_apiPort}
              connect_address: 127.0.0.1:{_apiPort}
            watchdog:
              mode: "off"
            bootstrap:
              dcs:
                loop_wait: 1
              initdb: [no-sync, no-locale, encoding: UTF8]
            postgresql:
              listen: 127.0.0.1:{_sqlPort}
              connect_address: 127.0.0.1:{_sqlPort}
              bin_dir: {_postgres}
              data_dir: {_folder.Combine("data")}
              pgpass: {_folder.Combine("pgpass")}
              use_pg_rewind: true
              basebackup: [no-sync, checkpoint: fast]
              pg_hba: [host all all 127.0.0.1/32 trust, host replication all 127.0.0.1/32 trust]
              authentication:
                superuser:
                  username: postgres
                replication:
                  username: replicator
              parameters:
                fsync: "off"
                unix_socket_directories: {_folder.Path}
                dynamic_shared_memory_type: mmap
            """;
}
