using KvStore.Testing;

namespace KvStore.Machines.Tests;

/// <summary>podman, and the images that tests/machines/prepare.sh has made.</summary>
internal static class Podman
{
    public const string DefaultSuite = "bookworm";

    /// <summary>
    /// The common arguments that start a container. podman's default ulimits are higher than some hosts allow. The
    /// timeout removes the containers of a test run that was killed.
    /// </summary>
    public static IReadOnlyList<string> Run { get; } =
    ["run", "--rm", "--pull=never", "--timeout=1800", "--ulimit=nofile=4096:4096", "--ulimit=nproc=4096:4096"];

    public static string BaseImage(string suite = DefaultSuite) => "localhost/kvstore-base:" + suite;

    public static string MachineImage(string suite = DefaultSuite) => "localhost/kvstore-machine:" + suite;

    public static string NewName() => $"kvstore-test-{Guid.NewGuid():N}";

    // Use runc, because crun refuses hosts that mix cgroup v1 and v2.
    public static Task<ProcessResult> AttemptAsync(params IEnumerable<string> arguments) =>
        Host.AttemptAsync("podman", ["--runtime=runc", .. arguments]);

    /// <summary>Runs a command of podman that must succeed, and returns its standard output.</summary>
    public static async Task<string> CommandAsync(params IEnumerable<string> arguments) =>
        (await AttemptAsync(arguments)).OutputOfSuccess("podman " + string.Join(' ', arguments));

    public static Task RemoveAsync(string name) =>
        CommandAsync("rm", "--force", "--ignore", "--volumes", "--time=0", name);
}
