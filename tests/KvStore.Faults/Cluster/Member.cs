namespace KvStore.Faults;

/// <summary>A member, with a client that connects to no other member.</summary>
internal sealed record Member(string Name, int Machine, Disk Disk, ServerProgram Server, DotNetClient Client)
    : IDisposable
{
    public static string PeerUrlOf(int machine) => $"https://{Network.NameOf(machine)}:2380";

    public override string ToString() => Name;

    public void Dispose()
    {
        Server.Dispose();
        Client.Dispose();
    }
}
