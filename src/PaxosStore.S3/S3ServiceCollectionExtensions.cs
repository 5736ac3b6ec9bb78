using Microsoft.Extensions.DependencyInjection;
using PaxosStore.Formats.S3;

namespace PaxosStore.S3;

/// <summary>Gives an embedded member a client for S3.</summary>
public static class S3ServiceCollectionExtensions
{
    /// <summary>Lets the host's member upload its backups to the bucket of its setting <c>backup-bucket</c>.</summary>
    public static IServiceCollection AddPaxosStoreS3(this IServiceCollection services) =>
        services.AddSingleton<BackupBucketFactory>(server => new BackupBucket(server));
}
