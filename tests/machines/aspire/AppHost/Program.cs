var builder = DistributedApplication.CreateBuilder(
    new DistributedApplicationOptions { Args = args, DisableDashboard = true }
);
var kv = builder
    .AddKvStore("kv")
    .WithDataVolume(builder.Configuration["volume"])
    .WithImagePullPolicy(ImagePullPolicy.Never);
builder.AddProject<Projects.Shop>("shop").WithReference(kv).WaitFor(kv);

using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(3));
await using var app = builder.Build();
await app.StartAsync(limit.Token);
var shop = await app.ResourceNotifications.WaitForResourceAsync(
    "shop",
    change => change.Snapshot.ExitCode is not null,
    limit.Token
);
Console.WriteLine($"the shop has counted {shop.Snapshot.ExitCode - 100}.");
await app.StopAsync();
