using System.CommandLine;
using System.CommandLine.Help;
using System.Net;
using System.Net.Sockets;
using KvStore.TestServer;

namespace KvStore.DevServer;

/// <summary>
/// Serves until Ctrl+C or SIGTERM. It refuses all settings that it does not support, so that nobody relies on a data
/// directory or on TLS.
/// </summary>
internal sealed class ServeCommand : Command
{
    private const string Notice =
        "KvStore for development: one member without TLS. Its data is in memory and is lost when it stops.";
    private const string Advice = "For data on disk, clusters and TLS, run kvstore on Linux or in its container image.";
    private const string VariablePrefix = "ETCD_";

    // etcd's exit codes.
    private const int ExitFailure = 1;
    private const int ExitUsage = 2;

    private readonly Dictionary<string, string> _unreadVariables;
    private readonly Argument<string[]> _unknownWords = new("unknown") { Hidden = true };
    private readonly Option<string> _name;
    private readonly Option<string> _listen;
    private readonly Option<string> _advertise;

    public ServeCommand(IReadOnlyDictionary<string, string> environment)
        : base("kvstore", $"{Notice} {Advice}")
    {
        _unreadVariables = environment
            .Where(static variable =>
                variable.Key.StartsWith(VariablePrefix, StringComparison.Ordinal) && variable.Value != ""
            )
            .ToDictionary();
        _name = AddFlag("name", "default", "Name of the member.");
        _listen = AddFlag("listen-client-urls", "http://localhost:2379", "URLs to listen on, separated by commas.");
        _advertise = AddFlag(
            "advertise-client-urls",
            "",
            "URLs in the member list, if they differ from the URLs to listen on."
        );
        Add(new VersionOption());
        Add(new HelpOption());
        Add(_unknownWords);
        SetAction(RunAsync);
    }

    private Option<string> AddFlag(string name, string fallback, string description)
    {
        var variable = VariablePrefix + name.ToUpperInvariant().Replace('-', '_');
        var value = _unreadVariables.Remove(variable, out var set) ? set : fallback;
        var flag = new Option<string>("--" + name)
        {
            Description = $"{description} Also {variable}.",
            DefaultValueFactory = _ => value,
        };
        Add(flag);
        return flag;
    }

    private async Task<int> RunAsync(ParseResult line, CancellationToken stop)
    {
        var log = line.InvocationConfiguration.Error;
        log.WriteLine(Notice);
        if ((line.GetValue(_unknownWords) ?? []).Concat(_unreadVariables.Keys).FirstOrDefault() is { } unsupported)
        {
            // The message omits the value, which may be a password.
            log.WriteLine($"{unsupported.Split('=')[0]} is not supported here; remove it. {Advice}");
            return ExitUsage;
        }

        try
        {
            await using var server = await KvStoreTestServer.StartAsync(ReadOptions(line), stop);
            log.WriteLine($"ready to serve client requests at {string.Join(',', server.Endpoints)}");
            await server.Ended.WaitAsync(stop);
            return 0;
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            return 0;
        }
        catch (Exception failed) when (failed is FormatException or IOException or SocketException)
        {
            log.WriteLine(failed.Message);
            return failed is FormatException ? ExitUsage : ExitFailure;
        }
    }

    private KvStoreTestServerOptions ReadOptions(ParseResult line) =>
        new()
        {
            Name = line.GetValue(_name) is { Length: > 0 } name
                ? name
                : throw new FormatException($"{_name.Name} must not be empty"),
            Addresses = [.. Urls(line, _listen).Select(Address).Distinct()],
            AdvertisedUrls =
                line.GetValue(_advertise) == ""
                    ? null
                    : [.. Urls(line, _advertise).Select(static url => url.OriginalString)],
        };

    private static IEnumerable<Uri> Urls(ParseResult line, Option<string> flag) =>
        line.GetRequiredValue(flag).Split(',', StringSplitOptions.TrimEntries).Select(text => ParseUrl(flag, text));

    private static Uri ParseUrl(Option<string> flag, string text)
    {
        if (
            Uri.TryCreate(text, UriKind.Absolute, out var url)
            && text.Equals($"http://{url.Host}:{url.Port}", StringComparison.OrdinalIgnoreCase)
        )
            return url;
        throw new FormatException($"{flag.Name}: \"{text}\" is not supported here; write http://HOST:PORT");
    }

    private IPEndPoint Address(Uri url) =>
        IPAddress.TryParse(url.Host == "localhost" ? "127.0.0.1" : url.Host, out var address)
            ? new IPEndPoint(address, url.Port)
            : throw new FormatException($"{_listen.Name}: expected IP in URL for binding ({url.OriginalString})");
}
