using System.Reflection;
using PublicApiGenerator;

namespace KvStore.Architecture.Tests;

/// <summary>
/// The public API of each package is in a file, so that a review sees every change. A removed or changed line breaks
/// programs of users. KVSTORE_REWRITE=1 writes the files again.
/// </summary>
public sealed class PublicApiTests
{
    private static readonly string _folder = Path.Combine(Checkout.Root, "tests/KvStore.Architecture.Tests/PublicApi");

    public static TheoryData<string> Packages => [.. PackedProjects()];

    [Theory]
    [MemberData(nameof(Packages))]
    public void PublicApi_IsThatOfItsFile(string project)
    {
        var options = new ApiGeneratorOptions
        {
            IncludeAssemblyAttributes = false,
            // By default, the generator leaves out Microsoft's namespaces, where the extension methods are.
            DenyNamespacePrefixes = [],
            TreatRecordsAsClasses = false,
            // This attribute names a private type that the compiler numbers, so any new private member would look like
            // a breaking change of the API.
            ExcludeAttributes = ["System.Runtime.CompilerServices.AsyncIteratorStateMachineAttribute"],
        };
        var api = Assembly.LoadFrom(Assemblies.PathOf(project)).GeneratePublicApi(options).Split('\n');
        var path = Path.Combine(_folder, $"KvStore.{project}.txt");
        if (Environment.GetEnvironmentVariable("KVSTORE_REWRITE") == "1")
            File.WriteAllLines(path, api);
        var listed = File.ReadAllLines(path);
        listed.Except(api).Should().BeEmpty("programs of users need these members");
        api.Except(listed).Should().BeEmpty("KVSTORE_REWRITE=1 adds new members to the file");
        api.Should().Equal(listed);
    }

    [Fact]
    public void EveryFile_HasItsPackage() =>
        Directory
            .GetFiles(_folder)
            .Select(Path.GetFileName)
            .Should()
            .BeEquivalentTo(PackedProjects().Select(static project => $"KvStore.{project}.txt"));

    /// <summary>A type of the packages below the client is public only if the client's public API uses it.</summary>
    [Fact]
    public void PackagesBelowTheClient_ShowOnlyWhatUsersNeed()
    {
        string[] projects = ["Primitives", "Grpc", "Grpc.Client"];
        var shown =
            from project in projects
            from type in Assembly.LoadFrom(Assemblies.PathOf(project)).GetExportedTypes()
            select type.Name;
        string[] needed =
        [
            "ConnectionCause",
            "ConnectionFailure",
            "GrpcException",
            "GrpcStatus",
            "LeaseId",
            "Metadata",
            "Revision",
            "StatusCode",
            "TlsClientOptions",
        ];
        shown.Should().BeEquivalentTo(needed, "a new type that only our projects share must be internal");
    }

    // Lists the projects that ship as packages, except Protocol. Its types are generated from proto files, which
    // ProtocolTests checks.
    private static IEnumerable<string> PackedProjects() =>
        from project in ReferenceGraph.Load().ProjectFiles
        where
            project.Key != "Protocol"
            && File.ReadAllText(project.Value).Contains("<IsPackable>true", StringComparison.Ordinal)
        select project.Key;
}
