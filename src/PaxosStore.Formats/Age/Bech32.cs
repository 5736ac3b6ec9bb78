using System.Text;

namespace PaxosStore.Formats.Age;

/// <summary>The text form of keys (BIP 173).</summary>
internal static class Bech32
{
    private const string Alphabet = "qpzry9x8gf2tvdw0s3jn54khce6mua7l";
    private const int ChecksumLength = 6;

    private static readonly uint[] Generator = [0x3b6a57b2, 0x26508e6d, 0x1ea119fa, 0x3d4233dd, 0x2a1462b3];

    /// <param name="prefix">The human-readable part, in lower case.</param>
    /// <param name="bytes">The data.</param>
    public static string Encode(string prefix, byte[] bytes)
    {
        var digits = Regroup(bytes, from: 8, to: 5, count: ((bytes.Length * 8) + 4) / 5);
        var checksum = ComputeChecksum(prefix, digits);
        var text = new StringBuilder(prefix).Append('1');
        foreach (var digit in digits)
        {
            text.Append(Alphabet[digit]);
        }

        for (var i = ChecksumLength - 1; i >= 0; i--)
        {
            text.Append(Alphabet[(int)(checksum >> (5 * i)) & 31]);
        }

        return text.ToString();
    }

    /// <summary>Returns the bytes, or null if the text has another prefix or length, or a wrong checksum.</summary>
    public static byte[]? Decode(string prefix, string text, int length)
    {
        var digits = text.Skip(prefix.Length + 1)
            .Select(letter => (byte)Alphabet.IndexOf(char.ToLowerInvariant(letter), StringComparison.Ordinal));
        var bytes = Regroup([.. digits], from: 5, to: 8, length);
        return Encode(prefix, bytes).Equals(text, StringComparison.OrdinalIgnoreCase) ? bytes : null;
    }

    /// <summary>Splits a string of bits anew. Missing bits are zero.</summary>
    private static byte[] Regroup(byte[] groups, int from, int to, int count)
    {
        var result = new byte[count];
        for (var bit = 0; bit < Math.Min(groups.Length * from, count * to); bit++)
        {
            var value = (groups[bit / from] >> (from - 1 - (bit % from))) & 1;
            result[bit / to] |= (byte)(value << (to - 1 - (bit % to)));
        }

        return result;
    }

    private static uint ComputeChecksum(string prefix, byte[] digits)
    {
        int[] values =
        [
            .. prefix.Select(letter => letter >> 5),
            0,
            .. prefix.Select(letter => letter & 31),
            .. digits,
            .. new int[ChecksumLength],
        ];
        var sum = 1u;
        foreach (var value in values)
        {
            var top = sum >> 25;
            sum = ((sum & 0x1ffffff) << 5) ^ (uint)value;
            for (var i = 0; i < Generator.Length; i++)
            {
                sum ^= ((top >> i) & 1) * Generator[i];
            }
        }

        return sum ^ 1;
    }
}
