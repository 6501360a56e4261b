using KvStore.Primitives;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests each of etcd's flags on the command line, as an environment variable and in the configuration file.
/// </summary>
public sealed class FlagContractTests : IDisposable
{
    private readonly TestFolder _folder = new();

    /// <summary>Each flag's name, its default, and its key in the configuration file.</summary>
    public static TheoryData<string, string, string> Flags
    {
        get
        {
            var flags = new TheoryData<string, string, string>();
            foreach (var row in ContractTable.Read("flags.txt").Where(row => row[0] != "version"))
                flags.Add(row[0], row[1] == "-" ? "" : row[1], row[2]);
            return flags;
        }
    }

    public void Dispose() => _folder.Dispose();

    [Theory]
    [MemberData(nameof(Flags))]
    public void Flag_OfEtcd_IsTakenFromEveryPlaceThatEtcdTakesItFrom(string name, string byDefault, string key)
    {
        var flag = ServerOptions.Flags.Find(name);
        var shown = name switch
        {
            // KvStore flushes its store less often than etcd writes a snapshot, and shows the number that applies.
            "snapshot-count" => $"{new Node.NodeOptions { DataDirectory = "" }.FlushAfterEntries}",
            // etcd's default admits every web page (difference 82).
            "cors" => "",
            _ => byDefault,
        };
        (flag?.Name, flag?.Default).Should().Be((name, shown));
        var value = ValueFor(flag!);
        ServerCommandLine.Read([$"--{name}={value}"]).Values[name].Should().Be(value);
        if (flag!.Effect != FlagEffect.Refused && name != "config-file")
            Settings.Join(ServerCommandLine.Read([]), Variables(flag, value)).TextOf(flag).Should().Be(value);
        // etcd's file takes some lists as YAML sequences and others as text. KvStore reads both forms.
        string[] forms = flag switch
        {
            ServerFlag<TimeSpan> => ["7000000000"],
            ServerFlag<string[]> => [value, $"[{value}]"],
            _ => [value],
        };
        foreach (var written in forms)
            InFile(key == "-" ? name : key, flag, written, value).Should().Be(key == "-" ? null : value);
    }

    private static string ValueFor(ServerFlag flag) =>
        flag switch
        {
            { Name: "feature-gates" } => "AllAlpha=true",
            ServerFlag<bool> => flag.Default == "true" ? "false" : "true",
            ServerFlag<ulong> or ServerFlag<long> => "7",
            ServerFlag<TimeSpan> => "7s",
            _ => "new",
        };

    /// <summary>
    /// Returns the environment variables that set a flag. For the discovery token or endpoints, it sets both variables,
    /// because the server refuses one without the other.
    /// </summary>
    private static Dictionary<string, string> Variables(ServerFlag flag, string value)
    {
        var variables = new Dictionary<string, string>(StringComparer.Ordinal);
        if (flag.Name is "discovery-token" or "discovery-endpoints")
        {
            variables["ETCD_DISCOVERY_TOKEN"] = "other";
            variables["ETCD_DISCOVERY_ENDPOINTS"] = "http://127.0.0.1:1";
        }
        variables[flag.Variable] = value;
        return variables;
    }

    private string? InFile(string key, ServerFlag flag, string written, string value)
    {
        var levels = key.Split('.');
        var text = string.Concat(
            levels.Select(
                (level, depth) =>
                    new string(' ', depth * 2) + level + ":" + (depth == levels.Length - 1 ? " " + written : "") + "\n"
            )
        );
        var file = _folder.Combine("etcd.yaml");
        File.WriteAllText(file, text);
        var content = ConfigFile.Read(file);
        var read = content.Values.GetValueOrDefault(flag.Name);
        // Accept a duration of seven seconds in any unit.
        return
            flag is ServerFlag<TimeSpan>
            && GoDuration.TryParse(read ?? "", out var time)
            && time == TimeSpan.FromSeconds(7)
            ? value
            : read;
    }
}
