using System.Collections;
using System.Runtime.CompilerServices;
using FluentAssertions.Formatting;

namespace KvStore.Testing;

/// <summary>
/// Formats values for failed assertions: tuples on one line, and KvStore's types with ToString. By default,
/// FluentAssertions lists a record's properties, which recurses endlessly on Revision.Next. This file is compiled into
/// every test project, so that the formatter is registered before the first assertion.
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
