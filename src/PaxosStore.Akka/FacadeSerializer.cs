using Akka.Actor;
using Akka.Serialization;

namespace PaxosStore.AkkaNet;

/// <summary>Writes and reads the facade's messages in the members' format.</summary>
internal sealed class FacadeSerializer(ExtendedActorSystem system) : SerializerWithStringManifest(system)
{
    public override int Identifier => AkkaNames.SerializerId;

    public override string Manifest(object o) =>
        o switch
        {
            FacadeRequest => AkkaNames.RequestManifest,
            FacadeReply => AkkaNames.ReplyManifest,
            _ => throw new ArgumentException($"no manifest for {o.GetType()}", nameof(o)),
        };

    public override byte[] ToBinary(object obj) =>
        obj switch
        {
            FacadeRequest r => FacadeCodec.Encode(r),
            FacadeReply r => FacadeCodec.Encode(r),
            _ => throw new ArgumentException($"cannot serialize {obj.GetType()}", nameof(obj)),
        };

    public override object FromBinary(byte[] bytes, string manifest) =>
        manifest switch
        {
            AkkaNames.RequestManifest => FacadeCodec.DecodeRequest(bytes),
            AkkaNames.ReplyManifest => FacadeCodec.DecodeReply(bytes),
            _ => throw new ArgumentException(
                $"unknown manifest '{manifest}': is a newer member talking to an older client?",
                nameof(manifest)
            ),
        };
}
