using System.Reflection;
using Google.Protobuf.Reflection;
using KvStore.Api;
using KvStore.Protocol;
using KvStore.Protocol.Election;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Health;
using KvStore.Protocol.Lock;
using KvStore.Server;

namespace KvStore.Architecture.Tests;

/// <summary>
/// Collects each category of etcd's contract from the proto files, the code, and the tables in this folder.
/// </summary>
internal static class Kinds
{
    private const string Seen = "compared with those of etcd 3.5";

    private static readonly FileDescriptor[] _protos =
    [
        RpcReflection.Descriptor,
        ElectionReflection.Descriptor,
        LockReflection.Descriptor,
        HealthReflection.Descriptor,
    ];

    public static IReadOnlyList<Kind> All()
    {
        var witnesses = new Witnesses();
        return
        [
            Rpcs(witnesses),
            Fields(witnesses),
            Errors(),
            Flags(),
            JsonPaths(witnesses),
            Rules("HTTP", "Paths over plain HTTP, listeners, and the JSON gateway.", "http.txt", "Path or rule"),
            Metrics(),
            new Kind(
                "Commands",
                "`kvctl` compared with `etcdctl` and `etcdutl`: each command, alone and with each of its flags.",
                ["Command", "What it prints"],
                RowTable.Read("commands.txt").Rows(key => witnesses.Of("command " + key))
            ),
            Rules("Wire", "Requests, headers and unusual answers.", "wire.txt"),
            Rules("Semantics", "What each request does.", "semantics.txt"),
            Rules("Start and certificates", "Settings, how a cluster begins, and TLS.", "start.txt"),
            Rules("Command-line tools", "What all commands have in common.", "tools.txt"),
            Rules("Process", "What systemd, Kubernetes and scripts see of the process.", "process.txt"),
        ];
    }

    public static string PathOf(MethodDescriptor method) => $"/{method.Service.FullName}/{method.Name}";

    public static IEnumerable<MethodDescriptor> Methods() =>
        _protos.SelectMany(file => file.Services).SelectMany(service => service.Methods);

    private static Kind Rules(string title, string about, string table, string column = "Rule") =>
        new(title, about, [column, "etcd"], RowTable.Read(table).Rows());

    private static Kind Rpcs(Witnesses witnesses)
    {
        var table = RowTable.Read("rpcs.txt");
        var rows = Methods()
            .Select(PathOf)
            .Order(StringComparer.Ordinal)
            .Select(path => Row.Of(path, [], table.Evidence(path), witnesses.Of("rpc " + path)));
        return new Kind("Rpcs", $"The answers are {Seen}.", ["Rpc"], [.. rows]);
    }

    private static Kind Fields(Witnesses witnesses)
    {
        var table = RowTable.Read("fields.txt");
        var messages = Methods()
            .SelectMany(method => new[] { method.InputType, method.OutputType })
            .SelectMany(Reachable)
            .Distinct()
            .OrderBy(message => message.FullName, StringComparer.Ordinal)
            .ToArray();
        var fields = messages
            .SelectMany(message => message.Fields.InFieldNumberOrder())
            .Where(IsEtcds)
            .Select(field => (Key: field.FullName, Facts: (string[])[TypeOf(field)], Seen: "field " + field.FullName));
        var values = messages
            .SelectMany(message => message.Fields.InFieldNumberOrder())
            .Where(field => field.FieldType == FieldType.Enum)
            .Select(field => field.EnumType)
            .Distinct()
            .SelectMany(type =>
                type.Values.Where(value => value.Number != 0)
                    .Select(value =>
                        (
                            Key: $"{type.FullName}.{value.Name}",
                            Facts: (string[])[$"value {value.Number}"],
                            Seen: $"value {type.FullName}.{value.Name}"
                        )
                    )
            );
        return new Kind(
            "Fields",
            $"The fields of all messages, and the values of their enumerations except zero. Most messages are {Seen}.",
            ["Field", "Type"],
            [
                .. fields
                    .Concat(values)
                    .Select(row => Row.Of(row.Key, row.Facts, table.Evidence(row.Key), witnesses.Of(row.Seen))),
            ]
        );
    }

    private static Kind Errors()
    {
        var table = RowTable.Read("errors.txt");
        var errors = typeof(EtcdErrors)
            .GetFields(BindingFlags.Public | BindingFlags.Static)
            .Select(field => (field.Name, Error: (EtcdError)field.GetValue(null)!))
            .ToArray();
        table.Keys.Except(errors.Select(error => error.Name)).Should().BeEmpty();
        return new Kind(
            "Errors",
            "`EtcdErrorsTests.EveryErrorOfEtcd_IsInTheTable_WithItsCode` compares code and text with etcd's; the tests named here cause each error.",
            ["Text", "Code"],
            [
                .. errors.Select(error =>
                    Row.Of(error.Error.Text, [error.Error.Code.ToString()], table.Evidence(error.Name), [])
                ),
            ]
        )
        {
            Mentions = row =>
                [
                    errors.First(error => error.Error.Text == row.Key).Name,
                    row
                        .Key.Replace("etcdserver: ", "", StringComparison.Ordinal)
                        .Replace("\"", "\\\"", StringComparison.Ordinal),
                ],
        };
    }

    private static Kind Flags()
    {
        var table = RowTable.Read("flags.txt");
        var rows = table.Keys.Select(name =>
            Row.Of(
                "--" + name,
                [.. table.Facts(name), ServerOptions.Flags.Find(name) is { } flag ? Effect(flag) : "unknown"],
                Why(table.Evidence(name), ServerOptions.Flags.Find(name)),
                []
            )
        );
        return new Kind(
            "Flags",
            "`FlagContractTests` sets each flag on the command line, as an `ETCD_` variable and in the configuration file; the tests named here show its effect.",
            ["Flag", "Default", "Key in the file", "Here"],
            [.. rows]
        )
        {
            Mentions = row => [row.Key, row.Key[2..]],
        };
    }

    /// <summary>
    /// Returns the evidence column for a flag. The bare word "design" means that the flag differs from etcd on purpose,
    /// and gets the note from the flag's definition as its reason.
    /// </summary>
    private static string Why(string evidence, ServerFlag? flag) =>
        evidence == "design" ? $"design: {flag?.Note}" : evidence;

    private static string Effect(ServerFlag flag) =>
        flag.Effect switch
        {
            FlagEffect.Effective => "effective",
            FlagEffect.Inert => "accepted without effect",
            FlagEffect.Refused => "refused",
            _ => throw new InvalidOperationException($"{flag.Effect} has no words"),
        };

    private static Kind JsonPaths(Witnesses witnesses) => JsonPaths(witnesses, RowTable.Read("paths.txt"));

    private static Kind JsonPaths(Witnesses witnesses, RowTable table) =>
        new(
            "JSON paths",
            $"Send `POST` requests to the client URLs, or to `--listen-client-http-urls`. `/v3beta/` works, too. The answers are {Seen}.",
            ["Path", "Rpc"],
            [
                .. GatewayRoutes
                    .All.OrderBy(route => route.Key, StringComparer.Ordinal)
                    .Select(route =>
                        Row.Of(
                            route.Key,
                            [
                                $"`{PathOf(route.Value)}`{(route.Value.IsServerStreaming ? ", a line for each message" : "")}",
                            ],
                            table.Evidence(route.Key),
                            witnesses.Of("path " + route.Key)
                        )
                    ),
            ]
        );

    private static Kind Metrics() =>
        new(
            "Metrics",
            "`MetricsContractTests` compares name, kind and labels with etcd's; the tests named here see each metric change.",
            ["Family", "Kind", "Labels"],
            RowTable.Read("metrics.txt").Rows()
        )
        {
            Mentions = row => [row.Key],
        };

    private static IEnumerable<MessageDescriptor> Reachable(MessageDescriptor message)
    {
        var found = new HashSet<MessageDescriptor>();
        var open = new Stack<MessageDescriptor>([message]);
        while (open.TryPop(out var next))
        {
            if (!found.Add(next))
                continue;
            foreach (
                var field in next
                    .Fields.InFieldNumberOrder()
                    .Where(field => field.FieldType == FieldType.Message && IsEtcds(field))
            )
                open.Push(field.MessageType);
        }

        return found;
    }

    private static bool IsEtcds(FieldDescriptor field) =>
        field.FieldNumber < StatusResponse.ArchiveFieldNumber && field.ContainingType != Placement.Descriptor;

    private static string TypeOf(FieldDescriptor field)
    {
        var type = field.FieldType switch
        {
            FieldType.Message => field.MessageType.Name,
            FieldType.Enum => field.EnumType.Name,
            var scalar => scalar.ToString().ToLowerInvariant(),
        };
        return $"{field.FieldNumber}: {(field.IsRepeated ? "repeated " : "")}{type}";
    }
}
