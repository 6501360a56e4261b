using System.Globalization;
using System.Text.RegularExpressions;
using KvStore.Grpc.Client;

namespace KvStore.Client;

/// <summary>
/// Parses a connection string: endpoints as in StackExchange.Redis, followed by settings that may be quoted as in
/// Npgsql. No error quotes a value or an endpoint, because a mistake in the string can turn a secret into either.
/// </summary>
internal static partial class ConnectionString
{
    private static readonly Dictionary<string, Func<KvClientOptions, string, KvClientOptions>> _settings = new(
        StringComparer.OrdinalIgnoreCase
    )
    {
        ["user"] = static (options, value) => options with { User = value },
        ["password"] = static (options, value) => options with { Password = value },
        ["token"] = static (options, value) => options with { Token = value },
        ["callTimeout"] = static (options, value) => options with { CallTimeout = TimeOf(value) },
        ["connectTimeout"] = static (options, value) => options with { ConnectTimeout = TimeOf(value) },
        ["caFile"] = static (options, value) => WithTls(options, tls => tls with { CaFile = value }),
        ["certificateFile"] = static (options, value) => WithTls(options, tls => tls with { CertificateFile = value }),
        ["keyFile"] = static (options, value) => WithTls(options, tls => tls with { KeyFile = value }),
        ["serverName"] = static (options, value) => WithTls(options, tls => tls with { ServerName = value }),
        ["writeOncePrefix"] = static (options, value) => options with { WriteOncePrefix = value },
    };

    /// <summary>
    /// Whether the text is more than one endpoint. The path of a socket may contain the separators of a connection
    /// string.
    /// </summary>
    public static bool IsMoreThanAnEndpoint(string text) =>
        FirstSetting().IsMatch(text)
        || (text.AsSpan().ContainsAny(",;=") && EndpointName.OfMember(text).SocketPath is null);

    public static KvClientOptions Parse(string text)
    {
        var position = FirstSetting().Match(text) is { Success: true } first ? first.Index : text.Length;
        var options = new KvClientOptions { Endpoints = EndpointsOf(text[..position]) };
        for (var number = 1; !text.AsSpan(position).Trim(",; \t\r\n").IsEmpty; number++)
        {
            var setting = Setting().Match(text, position);
            if (!setting.Success)
                throw Invalid(
                    $"setting {number} is not name=value; write the endpoints first, and put a value that has a comma or a semicolon in double quotes"
                );
            options = Apply(options, setting, number);
            position += setting.Length;
        }

        if (options.Tls is not null && !options.Endpoints.All(static endpoint => EndpointName.Parse(endpoint).IsTls))
            throw Invalid("it has settings for TLS, so begin each endpoint with https://");
        if (options is { Password: not null, User: null })
            throw Invalid("it has a password, but no user; add user=NAME");
        return options;
    }

    private static string[] EndpointsOf(string list)
    {
        var endpoints = list.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        if (endpoints.Length == 0)
            throw Invalid("it must begin with an endpoint, as in localhost:2379,user=app");
        // The client ignores the path and the query of a URL, but it would write them to the log.
        var invalid = Array.FindIndex(endpoints, static text => !IsEndpoint(text) || SecretSetting().IsMatch(text));
        return invalid < 0
            ? endpoints
            : throw Invalid($"endpoint {invalid + 1} is not host:port or a URL such as https://host:2379");
    }

    private static bool IsEndpoint(string text)
    {
        try
        {
            EndpointName.Parse(text);
            return true;
        }
        catch (ArgumentException)
        {
            return false;
        }
    }

    private static KvClientOptions Apply(KvClientOptions options, Match setting, int number)
    {
        var name = setting.Groups["name"].Value.Replace(" ", "", StringComparison.Ordinal);
        if (!_settings.TryGetValue(name, out var set))
        {
            // After a secret, an unknown name may be the rest of that secret, which lacked its quotes.
            var shown = options is { Password: null, Token: null } ? $"\"{name}\"" : $"setting {number}";
            throw Invalid($"{shown} is unknown; the settings are {string.Join(", ", _settings.Keys)}");
        }

        var plain = setting.Groups["plain"].Value.Trim();
        if (plain.Contains('=', StringComparison.Ordinal) && !SecretSetting().IsMatch(name + "="))
            throw Invalid($"the value of setting {number} contains =; separate settings with commas");
        var value = setting.Groups["quoted"] is { Success: true } quoted
            ? quoted.Value.Replace("\"\"", "\"", StringComparison.Ordinal)
            : plain;
        // A template such as "password=$PASSWORD" gives an empty value where the cluster has no users.
        return value.Length == 0 ? options : set(options, value);
    }

    private static KvClientOptions WithTls(KvClientOptions options, Func<TlsClientOptions, TlsClientOptions> change) =>
        options with
        {
            Tls = change(options.Tls ?? new TlsClientOptions()),
        };

    /// <summary>
    /// Refuses a number without a unit, which means seconds in Npgsql, milliseconds in StackExchange.Redis and days in
    /// .NET's configuration.
    /// </summary>
    private static TimeSpan TimeOf(string value)
    {
        if (value.Equals("infinite", StringComparison.OrdinalIgnoreCase))
            return Timeout.InfiniteTimeSpan;
        var time = TimeSpan.Zero;
        if (NumberWithUnit().Match(value) is { Success: true } match)
        {
            var number = double.Parse(match.Groups[1].Value, CultureInfo.InvariantCulture);
            time = match.Groups[2].Value switch
            {
                "ms" => TimeSpan.FromMilliseconds(number),
                "s" => TimeSpan.FromSeconds(number),
                _ => TimeSpan.FromMinutes(number),
            };
        }
        else if (TimeSpan.TryParseExact(value, @"h\:mm\:ss", CultureInfo.InvariantCulture, out var parsed))
        {
            time = parsed;
        }

        return time > TimeSpan.Zero ? time : throw Invalid("write a timeout as 500ms, 5s, 1m, 00:00:05 or infinite");
    }

    private static ArgumentException Invalid(string problem) => new($"invalid connection string: {problem}");

    [GeneratedRegex(@"(^|[,;])\s*[A-Za-z][A-Za-z ]*=")]
    private static partial Regex FirstSetting();

    [GeneratedRegex(
        """\G[,;\s]*(?<name>[A-Za-z][A-Za-z ]*)=(?>\s*)("(?<quoted>([^"]|"")*)"\s*|(?!")(?<plain>[^,;]*))(?=[,;]|\z)"""
    )]
    private static partial Regex Setting();

    [GeneratedRegex("(password|token)=", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex SecretSetting();

    [GeneratedRegex(@"^([0-9]{1,9}(?:\.[0-9]+)?)(ms|s|m)\z")]
    private static partial Regex NumberWithUnit();
}
