using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;
using Microsoft.CodeAnalysis.Text;

namespace KvStore.Mutator;

/// <summary>One small mistake in one file. Its name has no line number, so it outlives changes elsewhere.</summary>
internal sealed record Mutant(string Name, SyntaxTree File, TextChange Change)
{
    private const int QuoteLengthMax = 90;

    private static readonly Dictionary<string, string[]> _swaps = new()
    {
        ["<"] = ["<=", ">="],
        ["<="] = ["<", ">"],
        [">"] = [">=", "<="],
        [">="] = [">", "<"],
        ["=="] = ["!="],
        ["!="] = ["=="],
        ["&&"] = ["||"],
        ["||"] = ["&&"],
        ["+"] = ["-"],
        ["-"] = ["+"],
        ["+="] = ["-="],
        ["-="] = ["+="],
        ["*"] = ["/"],
        ["/"] = ["*"],
        ["++"] = ["--"],
        ["--"] = ["++"],
        ["!"] = [""],
        ["true"] = ["false"],
        ["false"] = ["true"],
        ["Min"] = ["Max"],
        ["Max"] = ["Min"],
    };

    public string Place =>
        $"{Path.GetRelativePath(".", File.FilePath)}:{File.GetLineSpan(Change.Span).StartLinePosition.Line + 1}";

    /// <summary>Some of them will not compile.</summary>
    public static IEnumerable<Mutant> AllOf(SyntaxTree file) =>
        from node in file.GetRoot().DescendantNodes(static node => !IsLeftAlone(node))
        where !IsLeftAlone(node)
        from change in ChangesOf(node)
        group change.Change by $"{Path.GetFileNameWithoutExtension(file.FilePath)}.{MemberOf(node)}: {Quote(change.Around)} => {change.Result}" into namesakes
        from one in namesakes.Index()
        select new Mutant(one.Index == 0 ? namesakes.Key : $"{namesakes.Key} #{one.Index + 1}", file, one.Item);

    /// <summary>
    /// Assertions hold in every sound run, so no test can miss them. Constants are mostly limits that were chosen by
    /// measuring.
    /// </summary>
    private static bool IsLeftAlone(SyntaxNode node) =>
        node switch
        {
            ExpressionStatementSyntax { Expression: InvocationExpressionSyntax call } => call.Expression.ToString()
                is "Check.That"
                    or "Check.Broken"
                    or "ArgumentNullException.ThrowIfNull",
            FieldDeclarationSyntax field => field.Modifiers.Any(SyntaxKind.ConstKeyword),
            _ => node is AttributeListSyntax or EnumDeclarationSyntax,
        };

    private static IEnumerable<(SyntaxNode Around, string Result, TextChange Change)> ChangesOf(SyntaxNode node)
    {
        var (token, around) = node switch
        {
            BinaryExpressionSyntax binary => (binary.OperatorToken, node),
            AssignmentExpressionSyntax assignment => (assignment.OperatorToken, node),
            RelationalPatternSyntax pattern => (pattern.OperatorToken, node),
            PrefixUnaryExpressionSyntax prefix => (prefix.OperatorToken, node),
            PostfixUnaryExpressionSyntax postfix when !postfix.IsKind(SyntaxKind.SuppressNullableWarningExpression) => (
                postfix.OperatorToken,
                node
            ),
            LiteralExpressionSyntax literal => (literal.Token, node.Parent!),
            InvocationExpressionSyntax { Expression: MemberAccessExpressionSyntax member } => (
                member.Name.Identifier,
                node
            ),
            _ => (default, node),
        };
        foreach (var text in _swaps.GetValueOrDefault(token.Text, []))
            yield return (around, text.Length > 0 ? text : "without !", new TextChange(token.Span, text));
        if (node is ExpressionStatementSyntax)
            yield return (node, "left out", new TextChange(node.Span, "{ }"));
        // A condition with an operator has its mutants already.
        if (
            ((node as IfStatementSyntax)?.Condition ?? (node as ConditionalExpressionSyntax)?.Condition)
            is { } condition
                and not (BinaryExpressionSyntax or PrefixUnaryExpressionSyntax)
        )
            yield return (condition, "negated", new TextChange(condition.Span, $"!({condition})"));
    }

    private static string MemberOf(SyntaxNode node) =>
        node.FirstAncestorOrSelf<MemberDeclarationSyntax>() switch
        {
            MethodDeclarationSyntax method => method.Identifier.Text,
            PropertyDeclarationSyntax property => property.Identifier.Text,
            _ => "new",
        };

    private static string Quote(SyntaxNode node)
    {
        var text = string.Join(' ', node.ToString().Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries));
        return text.Length > QuoteLengthMax ? text[..QuoteLengthMax] + "…" : text;
    }
}
