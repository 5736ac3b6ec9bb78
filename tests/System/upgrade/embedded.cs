// An application with one embedded member. upgrade.py builds it against each release.
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using PaxosStore.Embedded;

var builder = Host.CreateApplicationBuilder(args);
builder.Services.AddPaxosStore(options => builder.Configuration.Bind(options));
await builder.Build().RunAsync();
