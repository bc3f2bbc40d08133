/** The request of a joining machine, and the cluster's response. */
import { type Static, Type } from 'typebox';
import { portBaseMax } from '../../ports.ts';

export const JoinRequest = Type.Object({
  secret: Type.String({ maxLength: 100 }),
  /** Chosen by the machine and kept on its disk, so that a repeated join is recognized. */
  id: Type.String({ pattern: '^[0-9a-f]{16}$' }),
  version: Type.String({ maxLength: 63 }),
  name: Type.String({ pattern: '^[a-z0-9-]{1,63}$' }),
  /** Otherwise the name is the host name, and gets a number if it is taken. */
  isNameChosen: Type.Boolean(),
  host: Type.String({ pattern: '^[\\w.:-]{1,255}$' }),
  portBase: Type.Integer({ minimum: 1024, maximum: portBaseMax }),
  zone: Type.Optional(Type.String({ pattern: '^[\\w.-]{1,63}$' })),
  region: Type.Integer({ minimum: 0, maximum: 65_535 }),
  deviceBytes: Type.Array(Type.Integer({ minimum: 1 }), { minItems: 1, maxItems: 64 }),
  facts: Type.Record(Type.String(), Type.String({ maxLength: 255 }), { maxProperties: 100 }),
  /** Accepts that the data survives less with this machine in its zone and region. */
  force: Type.Optional(Type.Boolean()),
  /** Set by the storage node `name`, which keeps these devices. `deviceBytes` has their order. */
  node: Type.Optional(
    Type.Object({
      clusterId: Type.String({ maxLength: 64 }),
      devices: Type.Array(Type.Integer({ minimum: 0, maximum: 65_534 }), { maxItems: 64 }),
      isRunning: Type.Boolean(),
    }),
  ),
});
export type JoinRequest = Static<typeof JoinRequest>;

export const JoinResponse = Type.Object({
  only: Type.Enum(['all', 'storage']),
  /** The content of `ring/record`. */
  record: Type.String(),
  /** For a machine that brings disks: the member whose place it takes. */
  id: Type.Optional(Type.String()),
});
export type JoinResponse = Static<typeof JoinResponse>;

export const joinAddress = ({ host, portBase }: Pick<JoinRequest, 'host' | 'portBase'>) =>
  `${host}:${portBase}`;

export function nameFromHost(hostName: string): string {
  const [label = ''] = hostName.toLowerCase().split('.');
  return label.replaceAll(/[^a-z0-9-]/g, '-').slice(0, 50) || 'member';
}

export function unusedName(name: string, isTaken: (name: string) => boolean): string {
  let unused = name;
  for (let number = 2; isTaken(unused); number++) unused = `${name}-${number}`;
  return unused;
}
