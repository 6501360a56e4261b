namespace KvStore.Testing;

/// <summary>Creates certificates with the shipped script deploy/certs/make-certs.sh.</summary>
public static class TestCertificates
{
    /// <summary>
    /// The certificate files for a cluster of three members, by file name. Tests share them, because openssl is slow.
    /// </summary>
    private static readonly Lazy<Task<Dictionary<string, byte[]>>> _sharedSet = new(MakeSharedSetAsync);

    /// <summary>
    /// Runs make-certs.sh to create a CA, member or client certificate in the folder. Throws if the script fails.
    /// </summary>
    public static async Task MakeAsync(string folder, params string[] arguments)
    {
        var result = await ChildProcess.RunAsync(
            Path.Combine(Checkout.Root, "deploy/certs/make-certs.sh"),
            [folder, .. arguments]
        );
        if (result.ExitCode != 0)
            throw new InvalidOperationException(
                $"make-certs.sh {string.Join(' ', arguments)}: exit code {result.ExitCode}: {result.Errors}"
            );
    }

    /// <summary>
    /// Creates a CA, a client certificate named "client", and certificates for the members m1, m2 and so on.
    /// </summary>
    public static async Task MakeSetAsync(string folder, int members)
    {
        await MakeAsync(folder, "ca");
        await MakeAsync(folder, "client", "client");
        for (var number = 1; number <= members; number++)
            await MakeMemberAsync(folder, $"m{number}");
    }

    /// <summary>
    /// Returns the flags that make kvctl trust the CA in the folder, and present the named certificate.
    /// </summary>
    public static string[] CtlFlags(string folder, string name) =>
        [$"--cacert={folder}/ca.crt", $"--cert={folder}/{name}.crt", $"--key={folder}/{name}.key"];

    /// <summary>The flags with which a member uses mutual TLS towards clients and peers.</summary>
    internal static string[] MemberFlags(string folder, string name)
    {
        return [.. Flags("--"), .. Flags("--peer-")];

        string[] Flags(string prefix) =>
            [
                $"{prefix}cert-file={folder}/{name}.crt",
                $"{prefix}key-file={folder}/{name}.key",
                $"{prefix}trusted-ca-file={folder}/ca.crt",
                $"{prefix}client-cert-auth",
            ];
    }

    internal static Task MakeMemberAsync(string folder, string name) =>
        MakeAsync(folder, "member", name, "127.0.0.1,localhost");

    internal static async Task CopySharedSetAsync(string folder)
    {
        Directory.CreateDirectory(folder);
        foreach (var (name, content) in await _sharedSet.Value)
            await File.WriteAllBytesAsync(Path.Combine(folder, name), content);
    }

    private static async Task<Dictionary<string, byte[]>> MakeSharedSetAsync()
    {
        using var folder = new TestFolder();
        await MakeSetAsync(folder.Path, members: 3);
        return Directory.GetFiles(folder.Path).ToDictionary(static path => Path.GetFileName(path), File.ReadAllBytes);
    }
}
