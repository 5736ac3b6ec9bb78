using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests;

/// <summary>A request without an address or a limit, for tests that call below the ports.</summary>
internal sealed class TestRequest : IDisposable
{
    private readonly InMemoryKvStore _store = new();
    private readonly ClientAccounts _accounts;

    public TestRequest()
    {
        var time = TimeProvider.System;
        _accounts = new ClientAccounts(_store, time, new RefusalLog(NullLogger<RefusalLog>.Instance, time));
        Account = new ConnectionAccount(_accounts, remote: null, abort: () => { }).OpenRequest();
    }

    public RequestAccount Account { get; }

    public HttpContext CreateHttpContext()
    {
        var http = new DefaultHttpContext();
        http.Features.Set(Account);
        return http;
    }

    public void Dispose()
    {
        Account.Connection.Dispose();
        _accounts.Dispose();
        _store.Dispose();
    }
}
