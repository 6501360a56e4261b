namespace KvStore.Server;

/// <summary>
/// Lets a storeless member outlast a startup probe that asks for readiness, as kubeadm's does. The kubelet would kill
/// the member after four minutes, and a longer repair would begin anew for ever. Any thread.
/// </summary>
/// <remarks>
/// The kubelet sends no liveness probe until the startup probe has succeeded once, and no startup probe after that. So
/// one false success is enough, and a pod whose liveness is probed does not need it.
/// </remarks>
internal sealed class StartupProbeGrace(TimeProvider time)
{
    /// <summary>Three times the usual period of a liveness probe.</summary>
    private static readonly TimeSpan _livenessPauseMax = TimeSpan.FromSeconds(30);

    private readonly long _began = time.GetTimestamp();
    private bool _isOver;

    /// <summary>True if this probe must succeed, although <paramref name="isOK"/> may say otherwise.</summary>
    public bool Passes(string userAgent, bool isOK)
    {
        var isKubelet = userAgent.StartsWith("kube-probe/", StringComparison.Ordinal);
        if (!isKubelet || (!isOK && time.GetElapsedTime(_began) < _livenessPauseMax))
            return isOK;
        var wasOver = Interlocked.Exchange(ref _isOver, true);
        return isOK || !wasOver;
    }
}
