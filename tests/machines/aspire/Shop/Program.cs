using KvStore.Client;

var builder = Host.CreateApplicationBuilder(args);
builder.AddKvStoreClient("kv");
using var host = builder.Build();

var kv = host.Services.GetRequiredService<IKvClient>().Kv;
await kv.PutAsync("runs", "");

// The exit code is 100 plus the number of runs on this data, so that it differs from that of a failure.
return 100 + (int)(await kv.GetAsync("runs")).Version;
