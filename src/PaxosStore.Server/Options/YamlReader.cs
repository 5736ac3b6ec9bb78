using YamlDotNet.Core;
using YamlDotNet.Core.Events;

namespace PaxosStore.Server.Options;

/// <summary>A node of a YAML file. It is a scalar unless it has items or entries.</summary>
internal sealed record YamlValue(long Line)
{
    /// <summary>Gets the text of a scalar, which is empty for null.</summary>
    internal string Text { get; init; } = "";

    internal List<YamlValue>? Items { get; init; }

    internal Dictionary<string, YamlValue>? Entries { get; init; }
}

/// <summary>
/// Composes the events of YamlDotNet's parser by the rules of etcd's library: only the first document counts, and the
/// last of repeated or merged keys wins. YamlDotNet's own model refuses a repeated key, and bounds no aliases.
/// </summary>
internal sealed class YamlReader(IParser parser)
{
    private const int MaxDepth = 64;
    private const int MaxNodes = 100_000;
    private const int MaxCharacters = 8 << 20;

    private readonly Dictionary<AnchorName, YamlValue> _anchors = [];
    private long _nodes;
    private long _characters;

    /// <exception cref="MemberStartupException">The text is not YAML, or exceeds a limit.</exception>
    internal static YamlValue Read(string text, string path)
    {
        for (long scanned = 0; ; scanned += text.Length)
        {
            var scanner = new Scanner(new StringReader(text));
            try
            {
                return new YamlReader(new Parser(scanner)).ReadDocument();
            }
            catch (YamlException e)
            {
                // A scanner's error starts at the token before the mistake, or has no position at all.
                throw Invalid(
                    (e is SyntaxErrorException ? scanner.CurrentPosition : e.Start).Line,
                    e.Message.ReplaceLineEndings(" ")
                );
            }
            catch (InvalidOperationException) when (scanned < MaxCharacters && IsFirstInLine(scanner.CurrentPosition))
            {
                // YamlDotNet wants the lines of a list in brackets indented, and etcd does not. Blanks mean nothing
                // there, so add them and read again.
                text = text.Insert((int)scanner.CurrentPosition.Index, new string(' ', MaxDepth));
            }
            catch (Exception e) when (e is InvalidOperationException or ArgumentException or OverflowException)
            {
                throw Invalid(scanner.CurrentPosition.Line, "check the brackets, quotation marks and indentation");
            }
        }

        bool IsFirstInLine(Mark at) =>
            at is { Line: > 1, Column: <= MaxDepth }
            && at.Index < text.Length
            && text.AsSpan(0, (int)at.Index).TrimEnd(' ') is [.., '\r' or '\n'];

        MemberStartupException Invalid(long line, string reason) =>
            new($"{path}, line {line}: not valid YAML: {reason}");
    }

    private static YamlException Error(ParsingEvent at, string reason) => new(at.Start, at.End, reason);

    private YamlValue ReadDocument()
    {
        parser.Consume<StreamStart>();
        return parser.TryConsume<DocumentStart>(out _) ? ReadNode(depth: 0) : new YamlValue(Line: 1);
    }

    private YamlValue ReadNode(int depth)
    {
        var start = parser.Consume<ParsingEvent>();
        Charge(start, depth, (start as Scalar)?.Value);
        var node = new YamlValue(start.Start.Line);
        node = start switch
        {
            AnchorAlias alias => Follow(alias, depth),
            Scalar { Style: ScalarStyle.Plain, Value: "~" or "null" or "Null" or "NULL" } => node,
            Scalar scalar => node with { Text = scalar.Value },
            SequenceStart => node with { Items = ReadItems(depth + 1) },
            MappingStart => node with { Entries = ReadEntries(depth + 1) },
            _ => throw Error(start, "expected a value"),
        };
        if (start is NodeEvent { Anchor: { IsEmpty: false } anchor })
        {
            _anchors[anchor] = node;
        }

        return node;
    }

    private List<YamlValue> ReadItems(int depth)
    {
        var items = new List<YamlValue>();
        while (!parser.TryConsume<SequenceEnd>(out _))
        {
            items.Add(ReadNode(depth));
        }

        return items;
    }

    private Dictionary<string, YamlValue> ReadEntries(int depth)
    {
        var entries = new Dictionary<string, YamlValue>();
        while (!parser.TryConsume<MappingEnd>(out _))
        {
            var start = parser.Current!;
            var key = ReadNode(depth) is { Items: null, Entries: null } name
                ? name.Text
                : throw Error(start, "a key must be a name, as in 'name: n1'");
            var value = ReadNode(depth);
            if (start is not Scalar { Style: ScalarStyle.Plain, Value: "<<" })
            {
                entries[key] = value;
                continue;
            }

            // Of several merged mappings, the first wins.
            foreach (var source in Enumerable.Reverse(value.Items ?? [value]))
            {
                foreach (var (inner, merged) in source.Entries ?? throw Error(start, "<< needs keys with values"))
                {
                    entries[inner] = merged;
                }
            }
        }

        return entries;
    }

    private YamlValue Follow(AnchorAlias alias, int depth)
    {
        var target = _anchors.GetValueOrDefault(alias.Value)
            ?? throw Error(alias, "a value that starts with * needs quotation marks, or an earlier anchor");
        ChargeTree(target, depth);
        return target;

        void ChargeTree(YamlValue node, int level)
        {
            Charge(alias, level, node.Text);
            foreach (var child in node.Items ?? node.Entries?.Values.AsEnumerable() ?? [])
            {
                ChargeTree(child, level + 1);
            }
        }
    }

    private void Charge(ParsingEvent at, int depth, string? text)
    {
        _characters += text?.Length ?? 0;
        if (depth > MaxDepth)
        {
            throw Error(at, $"lists and mappings nest more than {MaxDepth} levels deep");
        }

        if (++_nodes > MaxNodes || _characters > MaxCharacters)
        {
            throw Error(
                at,
                $"with its aliases, the file has more than {MaxNodes} nodes or {Units.Size(MaxCharacters)}"
            );
        }
    }
}
