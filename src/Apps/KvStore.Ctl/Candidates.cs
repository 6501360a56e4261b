using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>What an argument or a flag names, so that shell completion can offer those names.</summary>
internal enum Names
{
    Members,
    Users,
    Roles,

    /// <summary>The members of the cluster's folder.</summary>
    FolderMembers,

    /// <summary>The members and clients with a certificate in the cluster's folder. The argument may repeat.</summary>
    CertificateHolders,
}

/// <summary>Looks up <see cref="Names"/> for shell completion. It never prints, prompts or changes anything.</summary>
internal static class Candidates
{
    /// <summary>The shell is frozen meanwhile. A healthy cluster answers in a fraction of this time.</summary>
    private static readonly TimeSpan _timeMax = TimeSpan.FromSeconds(1);

    /// <summary>Returns no names if anything fails or takes too long. The names are in GoText form.</summary>
    public static async Task<IEnumerable<string>> FindAsync(
        Names names,
        IReadOnlyList<string> words,
        CtlEnvironment environment
    )
    {
        var silent = environment with
        {
            Errors = TextWriter.Null,
            AskPassword = static _ => throw new OperationCanceledException(),
        };
        using var limit = new CancellationTokenSource(_timeMax, environment.Time);
        var stopping = limit.Token;
        try
        {
            // The look-up has its own thread, because reading a certificate from a pipe cannot be cancelled.
            var found = await Task.Run(() => LookUpAsync(names, words, silent, stopping)).WaitAsync(stopping);
            return found.Where(IsPlainWord).Distinct().Select(GoText.Of).Order(StringComparer.Ordinal);
        }
        catch (Exception failed) when (failed is not OutOfMemoryException)
        {
            // The command itself will report the failure when it runs.
            return [];
        }
    }

    private static async Task<List<string>> LookUpAsync(
        Names names,
        IReadOnlyList<string> words,
        CtlEnvironment environment,
        CancellationToken stopping
    )
    {
        var line = CommandLine.Parse(CommandTree.Root, words);
        if (names == Names.FolderMembers)
            return FilesOf(line, MemberFile.Suffix);
        if (names == Names.CertificateHolders)
            return FilesOf(line, ".crt").FindAll(static name => !FolderAuthority.IsOfAuthority(name));
        line = Variables.AddTo(line, CommandTree.Root, words, environment.Variables, environment.Errors);
        if (SystemAuthorities.HasOwnTrust(line))
            environment.HideSystemAuthorities();
        var discovered = await DiscoveredEndpoints.FindAsync(line, environment.Names, environment.Errors, stopping);
        using var call = new Invocation
        {
            Line = line,
            Environment = environment,
            Stopping = stopping,
            Discovered = discovered,
        };
        using var client = new Client.KvClient(call.ClientOptions with { FailsFast = true });
        if (names == Names.Users)
            return [.. (await client.Auth.UserListAsync(new AuthUserListRequest(), stopping)).Users];
        if (names == Names.Roles)
            return [.. (await client.Auth.RoleListAsync(new AuthRoleListRequest(), stopping)).Roles];
        // A serializable list needs no leader. A member has no name until it has started.
        var listed = await client.Cluster.ListAsync(new MemberListRequest { Linearizable = false }, stopping);
        return [.. listed.Members.Select(static member => IsPlainWord(member.Name) ? member.Name : $"{member.ID:x16}")];
    }

    /// <summary>Lists the folder without its lock, which would make a command that runs meanwhile fail.</summary>
    private static List<string> FilesOf(ParseResult line, string suffix)
    {
        var files = Directory.EnumerateFiles(GoText.ToUnicode(line.Value(ClusterFolder.Flag)), "*" + suffix);
        return [.. files.Select(static file => Path.GetFileNameWithoutExtension(file))];
    }

    /// <summary>Bash inserts a candidate without quotation marks, so a name must have no meaning to a shell.</summary>
    private static bool IsPlainWord(string name) =>
        name is [not '-', ..]
        && name.All(static letter => char.IsLetterOrDigit(letter) || letter is '-' or '_' or '.' or '/');
}
