namespace KvStore.Ctl;

/// <summary>The TLS flags for connections to one cluster. An empty value means "not set".</summary>
internal readonly record struct TlsFlags(string CaFile, string Certificate, string Key, bool IsInsecure)
{
    public static TlsFlags Of(ParseResult flags)
    {
        foreach (var flag in new[] { GlobalFlags.Cert, GlobalFlags.Key, GlobalFlags.Cacert })
        {
            if (flags.IsGiven(flag) && flags.Value(flag).Length == 0)
                throw CtlException.BadArguments($"empty string is passed to {flag} option");
        }

        return new TlsFlags(
            flags.Value(GlobalFlags.Cacert),
            flags.Value(GlobalFlags.Cert),
            flags.Value(GlobalFlags.Key),
            flags.Value(GlobalFlags.InsecureTransport)
        );
    }
}
