namespace PaxosStore.Cluster.Tests;

public class ExclusiveCollectionTests
{
    /// <summary>
    /// A test filter can't select a collection, so CI finds the exclusive classes by their load. A class without one
    /// would run beside other projects, and fail now and then.
    /// </summary>
    [Fact]
    public void Exactly_the_exclusive_classes_state_their_load()
    {
        var exclusive = FindClasses<CollectionAttribute>(arguments => arguments is [ExclusiveCollection.Name]);
        var withLoad = FindClasses<TraitAttribute>(arguments => arguments is ["Load", "Light" or "Medium" or "Heavy"]);

        Assert.NotEmpty(exclusive);
        Assert.Equal(exclusive, withLoad);
    }

    private static Type[] FindClasses<TAttribute>(Func<object?[], bool> matches) =>
        [
            .. from type in typeof(ExclusiveCollection).Assembly.GetExportedTypes()
            from attribute in type.CustomAttributes
            where attribute.AttributeType == typeof(TAttribute)
            where matches([.. attribute.ConstructorArguments.Select(argument => argument.Value)])
            select type,
        ];
}
