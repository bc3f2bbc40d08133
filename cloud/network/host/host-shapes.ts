/** Schemas of the calls to a remote host's network. */
import { type Static, type TSchema, Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure } from '#common';

const Id = Type.String({ minLength: 1, maxLength: 255 });
const Text = Type.String({ maxLength: 4_096 });

/** The parts of the model that a metadata endpoint is built from. */
const MetadataEndpointShape = Type.Object({
  network: Type.Object({ id: Id, mtu: Type.Number() }),
  port: Type.Object({
    id: Id,
    mac_address: Text,
    device_id: Text,
    fixed_ips: Type.Array(Type.Object({ subnet_id: Id, ip_address: Text })),
  }),
  subnets: Type.Array(Type.Object({ id: Id, cidr: Text })),
});

export const DesiredHostStateShape = Type.Object({
  overlays: Type.Array(
    Type.Object({
      type: Type.Union([Type.Literal('gre'), Type.Literal('vxlan')]),
      id: Type.Integer(),
    }),
  ),
  peers: Type.Array(Text),
  places: Type.Array(MetadataEndpointShape),
  guarded: Type.Array(Text),
  outside: Type.Object({ macs: Type.Array(Text), addresses: Type.Array(Text) }),
});

export const PlugPortShape = Type.Object({
  id: Id,
  macAddress: Text,
  mtu: Type.Number(),
  deviceId: Text,
  kind: Type.Optional(Type.Enum(['veth', 'bridge'])),
  nic: Type.Optional(Text),
  owner: Type.Optional(
    Type.Object({ uid: Type.Optional(Type.Integer()), gid: Type.Optional(Type.Integer()) }),
  ),
});

export const PluggedShape = Type.Object({
  tap: Text,
  vnetHeader: Type.Boolean(),
  mtu: Type.Number(),
  enter: Type.Array(Text),
});

const Count = Type.Number({ minimum: 0 });

export const PluggedPorts = Type.Array(
  Type.Object({
    portId: Id,
    tap: Text,
    deviceId: Text,
    traffic: Type.Optional(
      Type.Object({
        incomingBytes: Count,
        incomingPackets: Count,
        outgoingBytes: Count,
        outgoingPackets: Count,
      }),
    ),
  }),
);

export const TrafficCountsShape = Type.Array(
  Type.Object({ who: Text, incomingBytes: Count, outgoingBytes: Count }),
);

export const PortIdShape = Type.Object({ portId: Id });

export const StartedDaemonsShape = Type.Array(Text);

/** Identifies a guest by its network and its source address, which port security enforces. */
export interface MetadataRequest {
  readonly networkId: string;
  readonly address: string;
}

/** The request as the controller receives it, with the host that sent it. */
export interface HostMetadataRequest extends MetadataRequest {
  readonly host: string;
}

export function readCall<T extends TSchema>(shape: T, value: unknown): Static<T> {
  if (Value.Check(shape, value)) return value as Static<T>;
  const first = Value.Errors(shape, value)[0];
  throw new Failure(
    'invalid',
    'bad-call',
    `Malformed network message between the controller and a compute host; check that their versions match: ${first?.instancePath ?? ''} ${first?.message ?? ''}`,
  );
}
