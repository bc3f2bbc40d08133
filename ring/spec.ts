/** The ring spec: part power, replica count and weighted devices. */
import { Failure } from '#common';
import { asRecord, integerField, numberField, parseDevice, type RingDevice } from './device.ts';
import {
  deviceIdMax,
  minPartHoursMax,
  overloadMax,
  partPowerMax,
  replicasMax,
  slotsMax,
} from './limits.ts';

export interface RingSpec {
  readonly partPower: number;
  /** May be fractional: 3.25 gives a quarter of the partitions a fourth replica. */
  readonly replicas: number;
  /** How far a device may exceed its weight to improve dispersion; 0.1 is 10 %. */
  readonly overload: number;
  /** A partition does not move again within this time, unless one of its devices is removed. */
  readonly minPartHours: number;
  readonly seed: number;
  readonly devices: readonly RingDevice[];
}

const known = ['part_power', 'replicas', 'overload', 'min_part_hours', 'seed', 'devices'];

/** Unknown fields are rejected, since a misspelled one would otherwise be ignored. */
export function parseRingSpec(document: unknown): RingSpec {
  const row = asRecord(document, 'spec');
  const unknownField = Object.keys(row).find((name) => !known.includes(name));
  if (unknownField !== undefined)
    throw bad(`The ring spec has an unknown field: ${unknownField}. Correct or remove it`);
  const partPower = integerField(row, 'part_power', 'spec', partPowerMax);
  const replicas = numberField(row, 'replicas', 'spec', replicasMax);
  if (replicas < 1) throw bad('A ring needs at least one replica', { replicas });
  if (Math.ceil(replicas) * 2 ** partPower > slotsMax) {
    throw bad('The ring would be too large. Lower part_power or replicas', { partPower, replicas });
  }
  return Object.freeze({
    partPower,
    replicas,
    overload: optional(row, 'overload', overloadMax),
    minPartHours: optional(row, 'min_part_hours', minPartHoursMax),
    seed: row.seed === undefined ? 0 : integerField(row, 'seed', 'spec', 2 ** 32 - 1),
    devices: parseDevices(row.devices),
  });
}

function optional(row: Readonly<Record<string, unknown>>, name: string, max: number): number {
  return row[name] === undefined ? 0 : numberField(row, name, 'spec', max);
}

function parseDevices(value: unknown): readonly RingDevice[] {
  if (!Array.isArray(value)) throw bad('spec.devices must be a list');
  if (value.length > deviceIdMax + 1)
    throw bad('The ring spec has too many devices. List at most 65,535');
  const devices = value.map((entry, index) => parseDevice(entry, `devices[${index}]`));
  const seen = new Set<number>();
  for (const { id } of devices) {
    if (seen.has(id))
      throw bad('Two devices of the ring spec have the same id. Make the ids unique', { id });
    seen.add(id);
  }
  return Object.freeze(devices.toSorted((a, b) => a.id - b.id));
}

function bad(message: string, details: Record<string, number> = {}): Failure {
  return new Failure('invalid', 'bad-ring-spec', message, { facts: details });
}
