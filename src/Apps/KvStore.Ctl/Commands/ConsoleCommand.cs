using System.Net;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

internal static class ConsoleCommand
{
    private static Flag<bool> EditFlag => Flag.Boolean("--edit", "allow the page to change and delete keys");
    private static Flag<long> PortFlag =>
        Flag.Integer("--port", "0", "port on 127.0.0.1 to serve the page on (0: any free port)");
    private static Flag<bool> WriteFlag =>
        Flag.Boolean("--write", "allow the page to disarm alarms, compact and defragment");

    public static CtlCommand Definition { get; } =
        new("console", "Serves a web page on this machine that shows the cluster and its keys")
        {
            Example = "--edit",
            Flags = () => [EditFlag, PortFlag, WriteFlag],
            IsObserver = true,
            Formats = Formats.Ignored,
            Run = RunAsync,
        };

    private static async Task RunAsync(Invocation call)
    {
        var port = call.Value(PortFlag);
        var mayWrite = call.Value(WriteFlag);
        var mayEdit = call.Value(EditFlag);
        call.RequireArguments(0, "console command accepts no arguments");
        if (port is < IPEndPoint.MinPort or > IPEndPoint.MaxPort)
            throw CtlException.BadArguments(
                $"invalid --port {port}: use 1 to {IPEndPoint.MaxPort}, or 0 for any free port"
            );

        using var api = new ConsoleApi(call, mayWrite, mayEdit);
        // A first call, so that a wrong address, certificate or password is reported on the terminal. It needs no
        // quorum.
        await api.Client.Cluster.ListAsync(new MemberListRequest(), call.Stopping);
        using var server = new ConsoleServer((int)port, api);
        var mode = (mayWrite, mayEdit) switch
        {
            (true, true) => "may change and delete keys, disarm alarms, compact and defragment",
            (true, false) => "may disarm alarms, compact and defragment",
            (false, true) => "may change and delete keys",
            (false, false) => "is read-only",
        };
        call.Errors.Write(
            $"Open this address in a browser, and keep it secret. The console {mode}. Ctrl-C stops it.\n"
        );
        await call.Errors.FlushAsync(call.Stopping);
        call.Output.Write($"{server.Address}\n");
        await call.Output.FlushAsync(call.Stopping);
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(call.Stopping);
        Task[] parts = [api.Monitor.RunAsync(ending.Token), server.RunAsync(ending.Token)];
        await Task.WhenAny(parts);
        await ending.CancelAsync();
        await Task.WhenAll(parts);
    }
}
