// An application in C# 12, the language of .NET 8, that uses each package. run.sh builds it outside the checkout.
// Arguments: the member's endpoint, the folder of the certificates, the member's process ID, and .NET's version.
using System.Diagnostics;
using KvStore.Client;
using KvStore.Grpc;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Diagnostics.HealthChecks;

Expect(Environment.Version.ToString(2) == args[3], $"runs on .NET {args[3]}");
var options = new KvClientOptions
{
    Endpoints = [args[0]],
    Tls = new()
    {
        CaFile = $"{args[1]}/ca.crt",
        CertificateFile = $"{args[1]}/client.crt",
        KeyFile = $"{args[1]}/client.key",
    },
    CallTimeout = TimeSpan.FromMinutes(2),
};
using var client = new KvClient(options);
await client.Kv.PutAsync("app/Name", "first");

await using var watch = await client.Watch.StartAsync("key");
var outcome = await client
    .Kv.Transaction()
    .If(Condition.Missing("key"))
    .Then(Operation.Put("key", "1"), Operation.Get("key"))
    .CommitAsync();
Expect((await watch.ReadAsync()).Revision == outcome.Revision, "watches a transaction");

await using (var held = await client.LockAsync("lock", TimeSpan.FromMinutes(1)))
    Expect((await client.Kv.Transaction().If(held.IsHeld).CommitAsync()).Succeeded, "holds a lock");

await using (var held = await client.TryLockAsync("lock", TimeSpan.FromMinutes(1)))
    Expect(held is not null, "tries a lock");
await client.PutAsync("count", "1", TimeSpan.FromHours(1));
await client.Kv.UpdateAsync("count", last => $"{last?.Value}2");
await using (var copy = await client.OpenLocalCopyAsync("count"))
    Expect(copy.Current.Entries["count"].Value == "12", "updates and copies a key");
Expect(KvClientOptions.Parse("host,user=ada").User == "ada", "reads a connection string");

var builder = WebApplication.CreateBuilder(["--urls", "http://127.0.0.1:0"]);
builder.Logging.ClearProviders();
builder.Configuration.AddKvStore(options, "app/");
builder.Services.AddKvClient(options).AddKvStoreCache().AddHealthChecks().AddKvStore(timeout: options.CallTimeout);
builder.Services.AddDataProtection().PersistKeysToKvStore();
await using var app = builder.Build();
await app.StartAsync();
Expect(app.Configuration["Name"] == "first", "reads its configuration");
var cache = app.Services.GetRequiredService<IDistributedCache>();
await cache.SetStringAsync(
    "key",
    "cached",
    new DistributedCacheEntryOptions { SlidingExpiration = TimeSpan.FromMinutes(1) }
);
Expect(await cache.GetStringAsync("key") == "cached", "caches");
var protector = app.Services.GetDataProtector("test");
Expect(
    protector.Unprotect(protector.Protect("ada")) == "ada"
        && await client.Kv.CountAsync(KeyRange.Prefix("data-protection/")) == 1,
    "protects data"
);
Expect(
    (await app.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync()).Status == HealthStatus.Healthy,
    "checks its health"
);

// Test a ping timeout here too, because each runtime's HTTP handler reports an unanswered ping differently.
using var pinging = new KvClient(
    options with
    {
        KeepAliveTime = TimeSpan.FromSeconds(1),
        KeepAliveTimeout = TimeSpan.FromSeconds(1),
    }
);
await pinging.Kv.GetAsync("key");
await Process.Start("sh", ["-c", $"kill -STOP {args[2]}"]).WaitForExitAsync();
var failure = await pinging.Kv.PutAsync("key", "2").ContinueWith(put => put.Exception?.InnerException);
await Process.Start("sh", ["-c", $"kill -CONT {args[2]}"]).WaitForExitAsync();
Expect(
    failure is GrpcException { Code: StatusCode.Unavailable, NeverSent: false },
    "calls a write at a frozen member unknown"
);
await app.StopAsync();

static void Expect(bool isTrue, string what) =>
    Console.WriteLine(isTrue ? $"ok: {what}" : throw new InvalidOperationException($"not true: {what}"));
