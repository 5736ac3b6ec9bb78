using ClientSample;
using PaxosStore.Embedded;

// The argument is a connection string. Without one, the sample starts a store of its own.
await using var temporary = args.Length == 0 ? await TemporaryStore.StartAsync() : null;
var connectionString = temporary?.Endpoint ?? args[0];

await Locks.RunAsync(connectionString);
await Election.RunAsync(connectionString);
await LiveConfiguration.RunAsync(connectionString);
