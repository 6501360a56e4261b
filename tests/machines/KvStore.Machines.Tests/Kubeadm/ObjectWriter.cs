using System.Globalization;

namespace KvStore.Machines.Tests;

/// <summary>
/// Creates ConfigMaps and Deployments, one after another, at any API server that answers, and keeps each response. For
/// each Deployment, Kubernetes' own controller writes a ReplicaSet and a status.
/// </summary>
internal sealed class ObjectWriter(Node node)
{
    private const string Script = """
        pki=/etc/kubernetes/pki server=1
        create() {
          until curl -fs --max-time 3 --cacert $pki/ca.crt --cert $pki/apiserver-kubelet-client.crt --key $pki/apiserver-kubelet-client.key \
            -o response --json '{"metadata": {"generateName": "written-"}, '"$2}" https://10.0.0.$server:6443/$1
          do server=$((server % 3 + 1)); sleep 0.2; done
          { tr -d '\n' < response; echo; } >> acknowledged
        }
        until [ -e stop-writing ]; do
          create api/v1/namespaces/default/configmaps '"data": {"a": "b"}'
          create apis/apps/v1/namespaces/default/deployments '"spec": {"replicas": 0, "selector": {"matchLabels": {"a": "b'$((++n))'"}},
            "template": {"metadata": {"labels": {"a": "b'$n'"}}, "spec": {"containers": [{"name": "a", "image": "localhost/never-run"}]}}}'
          sleep 1
        done
        rm stop-writing
        """;

    public async Task StartAsync()
    {
        await node.ShellAsync(
            $"touch acknowledged; cat > writer.sh <<'END'\n{Script}\nEND\nsetsid bash writer.sh &> writer.log < /dev/null &"
        );
        await UntilMoreAsync();
        await node.UntilAsync("kubectl get replicasets -o name | grep written");
    }

    public Task UntilMoreAsync() => node.UntilAsync("now=$(wc -l < acknowledged); [ $now -ge ${goal:=$((now + 4))} ]");

    /// <summary>Returns when the controller has given each Deployment exactly one ReplicaSet.</summary>
    public async Task StopAsync()
    {
        await UntilMoreAsync();
        await node.ShellAsync("touch stop-writing");
        await node.UntilAsync("[ ! -e stop-writing ]");
        await node.UntilAsync(
            """
            diff <(kubectl get deployments -o json | jq -r '.items[].metadata.uid' | sort) \
              <(kubectl get replicasets -o json | jq -r '.items[].metadata.ownerReferences[0].uid' | sort)
            """
        );
    }

    /// <summary>The acknowledged objects, in the order of their creation.</summary>
    public async Task<List<StoredObject>> AcknowledgedAsync() =>
        StoredObject.Parse(
            await node.ShellAsync(
                """
                jq -r '"/registry/\(.kind | ascii_downcase)s/default/\(.metadata.name) \(.metadata.resourceVersion)"' acknowledged
                """
            )
        );

    /// <summary>The longest time between two acknowledged objects, in whole seconds.</summary>
    public async Task<int> PauseAsync() =>
        int.Parse(
            await node.ShellAsync(
                """
                jq -s 'map(.metadata.creationTimestamp | fromdate) | [.[1:], .[:-1]] | transpose | map(.[0] - .[1]) | max' acknowledged
                """
            ),
            CultureInfo.InvariantCulture
        );
}
