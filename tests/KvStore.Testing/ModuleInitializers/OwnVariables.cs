using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;

namespace KvStore.Testing;

/// <summary>
/// Clears the inherited environment variables that could send a test or its child processes to another host: endpoints,
/// proxies, collectors and AWS configuration. This file is compiled into every test project and the benchmarks, so that
/// it runs before the first test, however the project is started.
/// </summary>
internal static partial class OwnVariables
{
    [ModuleInitializer]
    internal static void ForgetInherited()
    {
        foreach (
            var name in Environment
                .GetEnvironmentVariables()
                .Keys.Cast<string>()
                .Where(static name => LeadsElsewhere().IsMatch(name))
        )
            Environment.SetEnvironmentVariable(name, null);
        // The file must exist, or the AWS SDK falls back to ~/.aws.
        Environment.SetEnvironmentVariable("AWS_CONFIG_FILE", "/dev/null");
        Environment.SetEnvironmentVariable("AWS_SHARED_CREDENTIALS_FILE", "/dev/null");
        Environment.SetEnvironmentVariable("AWS_EC2_METADATA_DISABLED", "true");
    }

    [GeneratedRegex("^(AWS|MINIO|ETCD|ETCDCTL|KVCTL|OTEL|HELM)_|^KUBE|_PROXY$", RegexOptions.IgnoreCase)]
    private static partial Regex LeadsElsewhere();
}
