namespace KvStore.Architecture.Tests;

/// <summary>Locates the product's compiled assemblies in the output folder of these tests.</summary>
internal static class Assemblies
{
    public static string PathOf(string project) =>
        Path.Combine(
            AppContext.BaseDirectory,
            project switch
            {
                "Server" => "kvstore.dll",
                "Ctl" => "kvctl.dll",
                "DevServer" => "kvstore-dev.dll",
                _ => $"KvStore.{project}.dll",
            }
        );
}
