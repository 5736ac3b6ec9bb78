namespace PaxosStore.Cluster.Tests.Fuzzing;

/// <summary>Applies random mutations to valid input.</summary>
internal static class Mutator
{
    private static readonly byte[] Extremes = [0, 1, 0x7F, 0x80, 0xFE, 0xFF];

    /// <summary>
    /// Applies up to <paramref name="maxMutations"/> mutations, possibly none. A mutation may insert one of
    /// <paramref name="tokens"/>, which are byte sequences with a meaning in the format.
    /// </summary>
    public static byte[] Mutate(byte[] input, Random random, int maxMutations, byte[][] tokens)
    {
        var bytes = input.ToList();
        for (var n = random.Next(maxMutations + 1); n > 0; n--)
        {
            MutateOnce(bytes, random, tokens);
        }

        return [.. bytes];
    }

    private static void MutateOnce(List<byte> bytes, Random random, byte[][] tokens)
    {
        // The important bytes are often near the beginning.
        var at = random.Next(random.Next(2) == 0 ? Math.Min(bytes.Count, 80) + 1 : bytes.Count + 1);
        var left = bytes.Count - at;
        switch (random.Next(8))
        {
            case 0 when tokens.Length > 0:
                bytes.InsertRange(at, tokens[random.Next(tokens.Length)]);
                break;
            case 1:
                bytes.RemoveRange(at, Math.Min(left, random.Next(1, 9)));
                break;
            case 2 when left > 0:
                bytes[at] = (byte)random.Next(256);
                break;
            case 3 when left > 0:
                bytes[at] = Extremes[random.Next(Extremes.Length)];
                break;
            case 4 when left > 0:
                bytes[at] ^= (byte)(1 << random.Next(8));
                break;
            case 5:
                bytes.InsertRange(at, bytes.GetRange(at, Math.Min(left, random.Next(1, 300))));
                break;
            case 6:
                bytes.InsertRange(at, RandomBytes(random, random.Next(1, 300)));
                break;
            default:
                bytes.RemoveRange(at, left);
                break;
        }
    }

    /// <summary>Returns random bytes.</summary>
    public static byte[] RandomBytes(Random random, int length)
    {
        var bytes = new byte[length];
        random.NextBytes(bytes);
        return bytes;
    }
}
