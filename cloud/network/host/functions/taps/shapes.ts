/** What the controller and a host exchange about tap services. */
import { type Static, Type } from 'typebox';

const Id = Type.String({ pattern: '^[0-9a-f-]{36}$' });
const PortNumber = Type.Union([Type.Integer({ minimum: 0, maximum: 65_535 }), Type.Null()]);
const Text = Type.String({ maxLength: 255 });

export const directions = ['IN', 'OUT', 'BOTH'] as const;
export const signatureProtocols = ['http', 'tcp', 'udp', 'icmp'] as const;
/** In the order of Suricata's priorities, from 1. */
export const severities = ['high', 'medium', 'low'] as const;

const Sources = Type.Array(Type.Object({ portId: Id, direction: Type.Enum(directions) }));
export type Sources = Static<typeof Sources>;

export const RelaySpec = Type.Object({ sources: Sources, destination: Id });

/** It holds no text of a user: content is hexadecimal, and names stay on the controller. */
export const DetectorSpec = Type.Object({
  sources: Sources,
  hasDefaults: Type.Boolean(),
  signatures: Type.Array(
    Type.Object({
      id: Type.Integer(),
      protocol: Type.Enum(signatureProtocols),
      port: PortNumber,
      contentHex: Type.String({ pattern: '^([0-9a-f]{2})*$' }),
      severity: Type.Enum(severities),
    }),
  ),
});
export type DetectorSpec = Static<typeof DetectorSpec>;

/** The event that every detector reports. */
export const Detection = Type.Object(
  {
    /** The same when a detection is reported again. */
    key: Text,
    atMs: Type.Integer({ minimum: 0, maximum: 8e15 }),
    macs: Type.Array(Text, { maxItems: 2 }),
    signature_id: Type.Integer(),
    signature: Text,
    severity: Type.Enum(severities),
    protocol: Text,
    source_ip: Text,
    source_port: PortNumber,
    destination_ip: Text,
    destination_port: PortNumber,
    /** Detections that the rate limit dropped since the previous one. */
    suppressed: Type.Integer(),
  },
  { additionalProperties: false },
);
export type Detection = Static<typeof Detection>;
