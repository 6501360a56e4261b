namespace KvStore.Ctl;

/// <summary>The TLS flags for connections to one cluster. An empty value means "not set".</summary>
internal readonly record struct TlsFlags(string CaFile, string Certificate, string Key, bool IsInsecure)
{
    public static TlsFlags Of(ParseResult flags)
    {
        foreach (var name in new[] { "--cert", "--key", "--cacert" })
        {
            if (flags.IsGiven(name) && flags.GetRequiredValue<string>(name).Length == 0)
                throw new CtlException(ExitCode.BadArguments, $"empty string is passed to {name} option");
        }

        return new TlsFlags(
            flags.GetRequiredValue<string>("--cacert"),
            flags.GetRequiredValue<string>("--cert"),
            flags.GetRequiredValue<string>("--key"),
            flags.GetValue<bool>("--insecure-transport")
        );
    }
}
