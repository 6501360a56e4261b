namespace KvStore.Server;

internal static class GatewayFlags
{
    public static readonly FlagSet Flags = new();

    private static readonly FlagGroup All = Flags.Group("Flags");
    public static readonly AddressFlags Addresses = new(All);
    public static readonly ServerFlag<string> TrustedCaFile = All.Text(
        "trusted-ca-file",
        "",
        "CA file (PEM) to verify discovered endpoints. Empty: the system's CAs."
    );
    public static readonly ServerFlag<TimeSpan> RetryDelay = All.Duration(
        "retry-delay",
        "1m0s",
        "How long an endpoint that failed is tried only after all others."
    );
}
