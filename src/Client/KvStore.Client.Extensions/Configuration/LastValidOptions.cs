using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

// The namespace of OptionsBuilder's other extensions, so callers need no extra using directive.
namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Keeps an application running when somebody stores an invalid setting.</summary>
public static class LastValidOptions
{
    private const DynamicallyAccessedMemberTypes Constructor =
        DynamicallyAccessedMemberTypes.PublicParameterlessConstructor;

    /// <summary>
    /// If changed settings cannot be bound or fail a validation, logs a warning and keeps the last valid options in
    /// use, as a whole, without calling the listeners of `OnChange`. This includes `ValidateOnStart`: a host that
    /// starts with invalid settings has no valid ones, and fails. The validators must be synchronous.
    /// </summary>
    public static OptionsBuilder<T> KeepLastValid<[DynamicallyAccessedMembers(Constructor)] T>(
        this OptionsBuilder<T> builder
    )
        where T : class
    {
        builder.Services.AddSingleton(services => new Kept<T>(
            builder.Name,
            services.GetService<ILoggerFactory>()?.CreateLogger(typeof(LastValidOptions).FullName!)
        ));
        // The factory is transient like .NET's own, because the steps that configure options may be scoped services.
        builder.Services.AddTransient<IOptionsFactory<T>>(static services => new Factory<T>(
            new OptionsFactory<T>(
                services.GetServices<IConfigureOptions<T>>(),
                services.GetServices<IPostConfigureOptions<T>>(),
                services.GetServices<IValidateOptions<T>>()
            ),
            services.GetServices<Kept<T>>()
        ));
        builder.Services.AddSingleton<IOptionsMonitor<T>>(static services => new ValidChanges<T>(
            services.GetRequiredService<IOptionsFactory<T>>(),
            services.GetServices<IOptionsChangeTokenSource<T>>(),
            services.GetRequiredService<IOptionsMonitorCache<T>>()
        ));
        // The validation at the start creates the options monitor, which then builds the options after each change.
        return builder.ValidateOnStart();
    }

    /// <summary>.NET's options monitor, except that listeners hear nothing if the last valid options stay.</summary>
    private sealed class ValidChanges<[DynamicallyAccessedMembers(Constructor)] T>(
        IOptionsFactory<T> factory,
        IEnumerable<IOptionsChangeTokenSource<T>> sources,
        IOptionsMonitorCache<T> cache
    ) : IOptionsMonitor<T>, IDisposable
        where T : class
    {
        private readonly OptionsMonitor<T> _inner = new(factory, sources, cache);
        private readonly Factory<T>? _keeping = factory as Factory<T>;

        public T CurrentValue => _inner.CurrentValue;

        public T Get(string? name) => _inner.Get(name);

        public IDisposable? OnChange(Action<T, string?> listener) =>
            _inner.OnChange(
                (options, name) =>
                {
                    if (!ReferenceEquals(options, _keeping?.LastReused))
                        listener(options, name);
                }
            );

        public void Dispose() => _inner.Dispose();
    }

    private sealed class Factory<[DynamicallyAccessedMembers(Constructor)] T>(
        OptionsFactory<T> inner,
        IEnumerable<Kept<T>> kept
    ) : IOptionsFactory<T>
        where T : class
    {
        private volatile T? _lastReused;

        /// <summary>The options that this factory last returned in place of invalid ones.</summary>
        public T? LastReused => _lastReused;

        public T Create(string name)
        {
            if (kept.FirstOrDefault(each => each.Name == name) is not { } own)
                return inner.Create(name);
            var (options, isReused) = own.CreateOrReuse(() => inner.Create(name));
            if (isReused)
                _lastReused = options;
            return options;
        }
    }

    /// <summary>The last valid options with one name.</summary>
    private sealed class Kept<T>(string name, ILogger? log)
        where T : class
    {
        private volatile T? _valid;
        private string? _loggedFailure;

        public string Name => name;

        public (T Options, bool IsReused) CreateOrReuse(Func<T> create)
        {
            try
            {
                var created = create();
                _valid = created;
                Volatile.Write(ref _loggedFailure, null);
                return (created, false);
            }
            catch (Exception invalid) when (_valid is { } valid)
            {
                // IOptionsSnapshot builds the options for each request, so the same failure is logged only once.
                if (Interlocked.Exchange(ref _loggedFailure, invalid.Message) != invalid.Message)
                    log?.LogWarning(
                        "The new settings for {Options} are invalid, so the last valid ones stay in use: {Reason}",
                        typeof(T).Name,
                        invalid.Message
                    );
                return (valid, true);
            }
        }
    }
}
