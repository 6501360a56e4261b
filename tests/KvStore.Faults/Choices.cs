using KvStore.Primitives;

namespace KvStore.Faults;

internal static class Choices
{
    public static T Pick<T>(this Prng chance, IReadOnlyList<T> items) => items[chance.Below(items.Count)];

    public static TimeSpan Milliseconds(this Prng chance, long min, long max) =>
        TimeSpan.FromMilliseconds(chance.Between(min, max));
}
