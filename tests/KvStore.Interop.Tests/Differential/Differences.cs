using System.Globalization;
using System.Text;

namespace KvStore.Interop.Tests;

/// <summary>
/// Collects the answers in which two servers differ. A run continues after the first difference, because later ones
/// often explain it. After CountMax differences the states have surely diverged, and the run fails.
/// </summary>
internal sealed class Differences
{
    private const int CountMax = 16;

    private readonly StringBuilder _text = new();

    public int Count { get; private set; }

    public void Add(string where, string expected, string actual)
    {
        _text.AppendLine(CultureInfo.InvariantCulture, $"{where}\netcd: {expected}\nours: {actual}\n");
        if (++Count >= CountMax)
            AssertNone();
    }

    public void AssertNone() => Count.Should().Be(0, _text.ToString());
}
