namespace PaxosStore.Api.Consul.Model;

/// <summary>A network coordinate. The store measures no distances, so every node is at the origin.</summary>
internal sealed record Coordinate(decimal[] Vec, decimal Error, decimal Adjustment, decimal Height)
{
    internal static readonly Coordinate Origin = new(new decimal[8], Error: 1.5m, Adjustment: 0, Height: 0.00001m);
}

internal sealed record NodeCoordinate(string Node)
{
    public string Segment { get; } = "";
    public Coordinate Coord { get; } = Coordinate.Origin;
}

internal sealed record DatacenterCoordinates(string Datacenter, string AreaID, NodeCoordinate[] Coordinates);
