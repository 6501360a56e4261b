using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;

namespace KvStore.Grpc.Server;

/// <summary>
/// Sits between a client's HTTP/2 connection and the web server, and checks the client's frames. The web server does
/// not show its frames and has no limits for pings and waiting calls.
/// </summary>
internal sealed class ClientGuard : IDuplexPipe
{
    private ClientGuard(
        IDuplexPipe transport,
        ClientPings pings,
        CallBacklog backlog,
        FramedAnswers answers,
        UploadPings output
    )
    {
        var exit = new FrameExit();
        Input = new GuardedInput(transport.Input, pings, backlog, exit) { Output = output };
        Output = new GuardedOutput(output, pings, answers, exit) { Memory = backlog.Memory };
    }

    public PipeReader Input { get; }

    public PipeWriter Output { get; }

    /// <summary>Installs the guard only if client pings are limited.</summary>
    public static void Use(ConnectionContext connection, GrpcKestrelOptions options)
    {
        if (options.ClientPingTimeMin is not { } timeMin)
            return;
        var backlog = new CallBacklog(options.CallsWaitingMax, options.Time)
        {
            Memory = connection.Features.Get<ConnectionMemory>(),
        };
        connection.Features.Set(backlog);
        var answers = new FramedAnswers();
        connection.Features.Set(answers);
        var output = new UploadPings(connection.Transport.Output, options.Time);
        connection.Transport = new ClientGuard(
            connection.Transport,
            new ClientPings(timeMin, options.Time),
            backlog,
            answers,
            output
        );
    }
}
