using System.Reflection;
using System.Reflection.Metadata;
using System.Reflection.PortableExecutable;
using System.Xml.Linq;
using KvStore.Testing;

namespace KvStore.TestServer.Tests;

/// <summary>
/// Most changes are tested on Linux only. So these tests read the compiled assemblies for anything that would fail on
/// macOS or Windows.
/// </summary>
public sealed class PortabilityTests
{
    [Fact]
    public void DevServer_AndAllItUses_ImportsNoNativeFunction()
    {
        var assemblies = Closure("kvstore-dev");
        assemblies
            .Should()
            .Contain(["KvStore.TestServer", "KvStore.Raft"])
            .And.NotContain(["KvStore.Platform.Linux", "KvStore.RocksDb"]);
        // Grpc.Net.Client is exempt, because its native import only asks Windows for its version.
        assemblies.Except(["Grpc.Net.Client"]).SelectMany(NativeImports).Should().BeEmpty();
    }

    [Fact]
    public void NativeImports_OfAnAssemblyThatCallsLibc_AreFound() =>
        NativeImports("KvStore.Testing").Should().NotBeEmpty();

    [Fact]
    public void Member_UsesNoSocketOptionSignalOrNativeLibrary()
    {
        string[] banned =
        [
            "SetRawSocketOption",
            "GetRawSocketOption",
            "SetSocketOption",
            "IOControl",
            "SilentConnections",
            "NativeLibrary",
            "PosixSignalRegistration",
            "UnixFileMode",
        ];
        var used = MemberAssemblies()
            .SelectMany(assembly =>
                Read(assembly, metadata =>
                    metadata
                        .MemberReferences.Select(handle => metadata.GetMemberReference(handle).Name)
                        .Concat(metadata.TypeReferences.Select(handle => metadata.GetTypeReference(handle).Name))
                )
            );
        used.Should().Contain("Socket").And.NotContain(banned);
    }

    [Fact]
    public void Package_ContainsEveryAssemblyThatTheClientDoesNotBring()
    {
        var project = XDocument.Load(
            Path.Combine(Checkout.Root, "src/Client/KvStore.TestServer/KvStore.TestServer.csproj")
        );
        var packed = project
            .Descendants("MemberAssembly")
            .Single()
            .Attribute("Include")!
            .Value.Split(';')
            .Append("TestServer");
        packed.Select(name => "KvStore." + name).Should().BeEquivalentTo(MemberAssemblies());
    }

    private static IEnumerable<string> MemberAssemblies() =>
        Closure("KvStore.TestServer")
            .Except(Closure("KvStore.Client"))
            .Where(name => name.StartsWith("KvStore.", StringComparison.Ordinal));

    private static List<string> NativeImports(string assembly) =>
        Read(assembly, metadata =>
            metadata
                .MethodDefinitions.Select(metadata.GetMethodDefinition)
                .Where(method => method.Attributes.HasFlag(MethodAttributes.PinvokeImpl))
                .Select(method => method.Name)
        );

    /// <summary>An assembly and all that it references, except for .NET's own.</summary>
    private static List<string> Closure(string root)
    {
        List<string> found = [root];
        for (var i = 0; i < found.Count; i++)
        {
            var references = Read(found[i], metadata =>
                metadata.AssemblyReferences.Select(handle => metadata.GetAssemblyReference(handle).Name)
            );
            found.AddRange(references.FindAll(name => !found.Contains(name) && File.Exists(PathOf(name))));
        }

        return found;
    }

    private static List<string> Read(string assembly, Func<MetadataReader, IEnumerable<StringHandle>> names)
    {
        using var file = new PEReader(File.OpenRead(PathOf(assembly)));
        var metadata = file.GetMetadataReader();
        return [.. names(metadata).Select(metadata.GetString)];
    }

    private static string PathOf(string assembly) => Path.Combine(AppContext.BaseDirectory, assembly + ".dll");
}
