/** JSON schemas of the hypervisor RPCs. Bytes are base64, and undefined fields are omitted. */

import { type Static, type TSchema, Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure } from '#common';
import { HostCapabilities } from '../drivers/compatibility.ts';
import type { GuestSpec } from '../drivers/driver.ts';

const Count = Type.Number({ minimum: 0 });
const Id = Type.String({ minLength: 1, maxLength: 64 });
const Text = Type.String({ maxLength: 4_096 });
const Texts = Type.Array(Text, { maxItems: 1_024 });
const Names = Type.Array(Id, { maxItems: 64 });

export const DiskShape = Type.Object({
  id: Id,
  device: Id,
  bootIndex: Type.Optional(Type.Integer()),
  socketPath: Text,
  exportName: Text,
  readOnly: Type.Boolean(),
  serial: Text,
});

export const PortShape = Type.Object({
  id: Id,
  macAddress: Text,
  mtu: Count,
  tap: Text,
  vnetHeader: Type.Boolean(),
  enter: Type.Array(Text, { maxItems: 16 }),
  addressing: Type.Optional(
    Type.Object({
      addresses: Texts,
      routes: Type.Array(Type.Object({ destination: Text, nexthop: Text }), { maxItems: 1_024 }),
      dnsServers: Texts,
    }),
  ),
});

export const DeviceLayoutShape = Type.Record(Type.String(), Type.String());

export const SpecShape = Type.Object({
  id: Id,
  name: Text,
  driver: Type.Optional(Id),
  vcpus: Count,
  memoryMib: Count,
  cpu: Type.Optional(
    Type.Object({
      shares: Type.Optional(Count),
      quotaUs: Type.Optional(Type.Number()),
      periodUs: Type.Optional(Count),
    }),
  ),
  disks: Type.Array(DiskShape, { maxItems: 64 }),
  ports: Type.Array(PortShape, { maxItems: 64 }),
  configDrive: Type.Optional(Type.String()),
  cpuFeatures: Type.Optional(Type.Array(Id, { maxItems: 256 })),
  container: Type.Optional(
    Type.Object({
      hostname: Text,
      command: Type.Optional(Texts),
      environment: Texts,
      publicKey: Type.String(),
    }),
  ),
  uefi: Type.Optional(
    Type.Object({ isRescue: Type.Boolean(), variables: Type.Optional(Type.String()) }),
  ),
  places: Type.Optional(DeviceLayoutShape),
});

export const PowerShape = Type.Union([
  Type.Literal('running'),
  Type.Literal('paused'),
  Type.Literal('off'),
]);

export const StateShape = Type.Object({ id: Id, power: PowerShape });

export const HostInfoShape = Type.Object({
  type: Text,
  version: Count,
  vcpus: Count,
  memoryMib: Count,
  cpu: Type.Object({ arch: Text, vendor: Text, model: Text, accelerator: Text }),
  capabilities: Type.Optional(HostCapabilities),
  drivers: Type.Optional(
    Type.Array(Type.Object({ name: Id, types: Names, can: Names, problem: Type.Optional(Text) }), {
      maxItems: 16,
    }),
  ),
  resources: Type.Optional(Type.Record(Type.String(), Count, { maxProperties: 64 })),
  traits: Type.Optional(Type.Array(Text, { maxItems: 256 })),
  problem: Type.Optional(Text),
  unlimited: Type.Optional(Text),
});

export const ProgressShape = Type.Object({
  totalBytes: Count,
  doneBytes: Count,
  leftBytes: Count,
});

export const DiagnosticsShape = Type.Object({
  state: PowerShape,
  uptimeS: Count,
  cpuTimesNs: Type.Array(Count, { maxItems: 4_096 }),
  memoryMaxMib: Count,
  memoryUsedMib: Count,
  memoryResidentMib: Type.Optional(Count),
  disks: Type.Array(
    Type.Object({
      id: Type.Optional(Id),
      readBytes: Count,
      readRequests: Count,
      writeBytes: Count,
      writeRequests: Count,
      errors: Count,
    }),
    { maxItems: 64 },
  ),
});

export const GuestIdShape = Type.Object({ id: Id });

/** Validates a value from another process. Fails `invalid` on a mismatch. */
export function read<T extends TSchema>(shape: T, value: unknown): Static<T> {
  if (Value.Check(shape, value)) return value as Static<T>;
  const first = Value.Errors(shape, value)[0];
  throw new Failure(
    'invalid',
    'bad-call',
    `A call between the controller and a compute host is malformed: ${first?.instancePath ?? ''} ${first?.message ?? ''}. Check that both run compatible versions`,
  );
}

export const encodeSpec = (spec: GuestSpec) => ({
  ...spec,
  configDrive: spec.configDrive?.toString('base64'),
  uefi: spec.uefi && { ...spec.uefi, variables: spec.uefi.variables?.toString('base64') },
});

export function specOf(value: unknown): GuestSpec {
  const { configDrive, places, disks, uefi, ...rest } = read(SpecShape, value);
  const variables = uefi?.variables && { variables: Buffer.from(uefi.variables, 'base64') };
  return {
    ...rest,
    disks: disks.map(diskFrom),
    configDrive: configDrive === undefined ? undefined : Buffer.from(configDrive, 'base64'),
    ...(uefi && { uefi: { isRescue: uefi.isRescue, ...variables } }),
    ...(places === undefined ? {} : { places }),
  };
}

export const diskFrom = (disk: Static<typeof DiskShape>) => ({
  ...disk,
  bootIndex: disk.bootIndex,
});
