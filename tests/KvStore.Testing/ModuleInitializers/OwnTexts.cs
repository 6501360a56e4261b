using System.Collections;
using System.Runtime.CompilerServices;
using FluentAssertions.Formatting;

namespace KvStore.Testing;

/// <summary>
/// Shows tuples on one line, and the product's values by their own text, when an assertion fails. FluentAssertions
/// lists the properties of records instead, and Revision.Next has a Next again. Compiled into every test project, so
/// that it is there before the first assertion.
/// </summary>
internal sealed class OwnTexts : IValueFormatter
{
    [ModuleInitializer]
    internal static void Register() => Formatter.AddFormatter(new OwnTexts());

    public bool CanHandle(object? value) => value is ITuple || HasOwnText(value);

    public void Format(
        object value,
        FormattedObjectGraph formattedGraph,
        FormattingContext context,
        FormatChild formatChild
    )
    {
        if (value is not ITuple tuple)
        {
            formattedGraph.AddFragment(value.ToString()!);
            return;
        }

        for (var i = 0; i < tuple.Length; i++)
        {
            formattedGraph.AddFragment(i == 0 ? "(" : ", ");
            formatChild($"Item{i + 1}", tuple[i], formattedGraph);
        }

        formattedGraph.AddFragment(")");
    }

    private static bool HasOwnText(object? value) =>
        value is not (null or Exception or Enum or IEnumerable)
        && value.GetType() is { Namespace: { } space } type
        && space.StartsWith("KvStore.", StringComparison.Ordinal)
        && type.GetMethod(nameof(ToString), Type.EmptyTypes)!.DeclaringType is { } home
        && home != typeof(object)
        && home != typeof(ValueType);
}
