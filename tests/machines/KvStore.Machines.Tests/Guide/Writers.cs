namespace KvStore.Machines.Tests;

/// <summary>
/// Clients that write during a procedure. One client retries each put until it is acknowledged, as an application
/// would, and records its key. Four more overwrite keys 20 times a second over connections that stay open. All of them
/// end at the latest when the machines are disposed.
/// </summary>
internal sealed class Writers(MachineRoom room)
{
    private const string Script = $$"""
        settle() {
        {{MachineRoom.Session}}
        export KVCTL_COMMAND_TIMEOUT=5s
        }
        settle
        KVCTL_COMMAND_TIMEOUT=40s "$1" bench put --key-prefix steady/ --key-space 200 --clients 4 --conns 3 --rate 20 --duration 1h &
        until [ -e stop-writing ]; do
          key=load/$(wc -l < acknowledged) SECONDS=0
          until settle; "$1" put "$key" "$key"; do [ $SECONDS -lt 60 ] || exit 1; sleep 0.2; done
          echo "$key" >> acknowledged
          sleep 0.8
        done
        kill -0 $! && rm stop-writing
        """;

    /// <summary>
    /// Starts the writers, and returns when some puts are acknowledged. <c>client</c> is the command that they run:
    /// <c>kvctl</c>, or the shell function <c>at_etcd</c>, which points kvctl at <see cref="EtcdServer"/>.
    /// </summary>
    public async Task StartAsync(string client = "kvctl")
    {
        await room.ShellAsync(
            $"touch acknowledged; cat > writers.sh <<'END'\n{Script}\nEND\nsystemd-run --unit writers --collect --same-dir bash writers.sh {client}"
        );
        await UntilMoreAsync();
    }

    /// <summary>Stops the writers, and fails if any put was not acknowledged within a minute.</summary>
    public async Task StopAsync()
    {
        await UntilMoreAsync();
        await room.ShellAsync("touch stop-writing");
        await room.UntilAsync("[ $(systemctl show -P LoadState writers) = not-found ]");
        await room.ShellAsync("[ ! -e stop-writing ] || { journalctl -u writers | grep -v OK; false; }");
    }

    public Task ExpectAllOnEveryMemberAsync() =>
        room.ShellAsync($"for url in ${{KVCTL_ENDPOINTS//,/ }}; do {Comparison("kvctl --endpoints $url")}; done");

    public Task ExpectAllInEtcdAsync() => room.ShellAsync(Comparison("at_etcd"));

    private static string Comparison(string client) =>
        $"{client} get load/ --prefix --print-value-only | diff - <(sort acknowledged)";

    private Task UntilMoreAsync() => room.UntilAsync("now=$(wc -l < acknowledged); [ $now -ge ${goal:=$((now + 2))} ]");
}
