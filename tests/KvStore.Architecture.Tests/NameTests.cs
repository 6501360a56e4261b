using System.Text.RegularExpressions;

namespace KvStore.Architecture.Tests;

/// <summary>One word, one meaning (docs/internals/STYLE.md, 7): a search for a type's name finds one type.</summary>
public sealed partial class NameTests
{
    [Fact]
    public void TypeNames_AreNotRepeatedInAnotherProject()
    {
        var root = Path.Combine(Checkout.Root, "src");
        var repeated =
            from file in Checkout.Sources("src")
            let project = Path.GetRelativePath(root, file).Split('/')[1]
            from type in TopLevelType().Matches(File.ReadAllText(file))
            group project by type.Groups["name"].Value into projects
            where projects.Distinct().Count() > 1
            select projects.Key;
        repeated.Should().Equal("Program");
    }

    [GeneratedRegex(
        @"^(?:public|internal) (?:[a-z]+ )*(?:class|struct|record|interface|enum) (?<name>[A-Z]\w*)",
        RegexOptions.Multiline
    )]
    private static partial Regex TopLevelType();
}
