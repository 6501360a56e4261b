using KvStore.Client;

var builder = Host.CreateApplicationBuilder(args);
builder.AddKvStoreClient("kv");
using var host = builder.Build();

var kv = host.Services.GetRequiredService<IKvClient>().Kv;
await kv.PutAsync("runs", "");

// The version of the key "runs" counts how often this program has run against the store. Adding 100 keeps the exit code
// apart from that of a failure.
return 100 + (int)(await kv.GetAsync("runs")).Version;
