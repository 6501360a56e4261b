using System.Reflection.Metadata;
using System.Reflection.PortableExecutable;

namespace KvStore.Architecture.Tests;

/// <summary>Checks the references in project files and compiled assemblies against allowed-references.txt.</summary>
public sealed class ReferenceTests
{
    private readonly ReferenceGraph _graph = ReferenceGraph.Load();

    [Fact]
    public void EveryProject_IsOnTheList() =>
        _graph
            .ProjectFiles.Keys.Order(StringComparer.Ordinal)
            .Should()
            .Equal(_graph.Allowed.Keys.Order(StringComparer.Ordinal));

    [Fact]
    public void ProjectFiles_ReferenceOnlyWhatAnArrowNames()
    {
        var wrong =
            from project in _graph.Allowed.Keys
            from reference in _graph.DirectReferences(project)
            where !_graph.Allowed[project].Contains(reference)
            select $"{project} -> {reference}";
        wrong.Should().BeEmpty();
    }

    [Fact]
    public void CompiledAssemblies_ReferenceOnlyWhatAChainOfArrowsReaches()
    {
        var wrong = new List<string>();
        foreach (var project in _graph.Allowed.Keys)
        {
            var reachable = _graph.Reachable(project);
            foreach (var reference in CompiledReferences(Assemblies.PathOf(project)))
            {
                if (_graph.ProjectFiles.ContainsKey(reference) && !reachable.Contains(reference))
                    wrong.Add($"{project} -> {reference}");
            }
        }

        wrong.Should().BeEmpty();
    }

    [Fact]
    public void Core_NeverReachesEdgeOrApps()
    {
        var wrong =
            from project in _graph.Allowed.Keys
            where _graph.IsCore(project)
            from reference in _graph.Reachable(project)
            where !_graph.IsCore(reference)
            select $"{project} -> {reference}";
        wrong.Should().BeEmpty();
    }

    /// <summary>
    /// If another project benchmarks or tests Core code, it must use the public API, not InternalsVisibleTo.
    /// </summary>
    [Fact]
    public void Core_ExposesItsInternalsOnlyToItsOwnTests()
    {
        var showing =
            from project in _graph.Allowed.Keys
            where
                _graph.IsCore(project)
                && File.ReadAllText(_graph.ProjectFiles[project])
                    .Contains("InternalsVisibleTo", StringComparison.Ordinal)
            select project;
        showing.Should().BeEmpty();
    }

    [Fact]
    public void UnsafeCode_IsAllowedInRocksDbOnly()
    {
        var allowing =
            from entry in _graph.ProjectFiles
            where File.ReadAllText(entry.Value).Contains("<AllowUnsafeBlocks>true", StringComparison.Ordinal)
            select entry.Key;
        allowing.Should().Equal("RocksDb");
    }

    private static List<string> CompiledReferences(string path)
    {
        using var file = new PEReader(File.OpenRead(path));
        var metadata = file.GetMetadataReader();
        var names = metadata.AssemblyReferences.Select(handle =>
            metadata.GetString(metadata.GetAssemblyReference(handle).Name)
        );
        // Keeps only the "KvStore." assemblies before it shortens their names. Otherwise Microsoft's Aspire.Hosting
        // would be mistaken for KvStore.Aspire.Hosting.
        return
        [
            .. names
                .Where(name => name.StartsWith("KvStore.", StringComparison.Ordinal))
                .Select(ReferenceGraph.ShortName),
        ];
    }
}
