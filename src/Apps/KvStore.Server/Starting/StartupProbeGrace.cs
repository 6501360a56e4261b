using Microsoft.AspNetCore.Http;

namespace KvStore.Server;

/// <summary>
/// Lets a storeless member outlast a startup probe that asks for readiness, as kubeadm's does. The kubelet would kill
/// the member after four minutes, and a longer repair would begin anew for ever. Any thread.
/// </summary>
/// <remarks>
/// The kubelet sends no liveness probe until the startup probe has succeeded once, and sends no startup probe after
/// that (kubernetes.io, "Pod Lifecycle"). So one false success is enough, and a pod whose liveness is probed never gets
/// it.
/// </remarks>
internal sealed class StartupProbeGrace
{
    /// <summary>kubeadm's startup probe may fail 24 times, and any liveness probe comes sooner than this.</summary>
    internal const int FailuresMax = 6;

    private int _failures;
    private volatile bool _isLivenessProbed;

    /// <summary>True if this probe must succeed, although <paramref name="isOK"/> may say otherwise.</summary>
    public bool Passes(HttpRequest probe, bool isOK)
    {
        if (!probe.Headers.UserAgent.ToString().StartsWith("kube-probe/", StringComparison.Ordinal))
            return isOK;
        if (isOK)
            _isLivenessProbed = true;
        return isOK || (!_isLivenessProbed && Interlocked.Increment(ref _failures) == FailuresMax + 1);
    }
}
