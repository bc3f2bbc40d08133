/**
 * Pin rows (docs/formats/volume-pin.md). A pin protects one state of a volume for a snapshot,
 * clone, backup or reader. Each user of a pin has a row of its own.
 *
 * Invariant: a new user writes its row and then reads the pin's; a deletion marks the pin and then
 * lists its users. At least one of the two therefore sees the other.
 *
 * Invariant: a row is a draft until its writer has verified, after writing it, that the volume was
 * not reopened since the cut. Every later open then finds the row and retains its data. A row whose
 * write failed may surface after an open has missed it, and remains a draft.
 */
import { isDeepStrictEqual } from 'node:util';
import { Failure } from '#common';
import type { RowRef, StoredRow, Tables } from '#quorum';
import { Fields, headFailure, parseObject } from '../fields.ts';
import { checkTail, decodeManifest, hasSlices, type Manifest } from '../head/head.ts';

const pinTable = 'volume-pin';
export const userTable = 'volume-pin-user';
const pageRows = 1000;

/** `live`: a snapshot. `hidden`: exists only for its users. `ending`: accepts no new users. */
export type PinState = 'live' | 'hidden' | 'ending';

export interface Pin extends Manifest {
  readonly id: string;
  readonly volume: string;
  readonly name: string;
  readonly state: PinState;
  readonly sizeBytes: number;
  readonly createdUs: number;
  /** The first segment that the pin does not include. */
  readonly border: number;
  /**
   * The ID of the volume's last revert before the pin, or empty. Between pins of one lineage the
   * volume was only written. A point in time has no lineage, nor has a pin of a release up to
   * 0.5.0.
   */
  readonly lineage?: string;
  /** When the snapshot is deleted. */
  readonly expiresUs?: number;
  /** A client has seen the pin, so its creator must not roll it back after a later failure. */
  readonly isTold?: boolean;
  /** A draft's data may be deleted already, so a draft is neither listed nor usable. */
  readonly isDraft?: boolean;
}

function pinRef(volume: string, pin: string): RowRef {
  return { table: pinTable, partition: volume, sort: pin };
}

export function encodePin(pin: Pin): Buffer {
  const version = hasSlices(pin) ? 2 : 1;
  return Buffer.from(JSON.stringify({ format: 'pileus-volume-pin', version, ...pin }));
}

export function decodePin(meta: Buffer): Pin {
  const fields = new Fields(parseObject(meta.toString('utf8')));
  if (fields.text('format') !== 'pileus-volume-pin' || ![1, 2].includes(fields.whole('version')))
    throw headFailure('format');
  const state = fields.text('state');
  if (state !== 'live' && state !== 'hidden' && state !== 'ending') throw headFailure('state');
  const lineage = fields.maybeText('lineage');
  const expiresUs = fields.maybeWhole('expiresUs');
  const pin: Pin = {
    id: fields.text('id'),
    volume: fields.text('volume'),
    name: fields.text('name'),
    state,
    sizeBytes: fields.whole('sizeBytes'),
    createdUs: fields.whole('createdUs'),
    border: fields.whole('border'),
    ...decodeManifest(fields),
    ...(lineage === undefined ? {} : { lineage }),
    ...(expiresUs === undefined ? {} : { expiresUs }),
    ...(fields.flag('isTold') ? { isTold: true } : {}),
    ...(fields.flag('isDraft') ? { isDraft: true } : {}),
  };
  checkTail(pin);
  return pin;
}

function rowOf(pin: Pin) {
  return { meta: encodePin(pin), bytes: 0, body: Buffer.alloc(0) };
}

export async function findPin(
  tables: Tables,
  volume: string,
  pin: string,
): Promise<Pin | undefined> {
  const row = await tables.get(pinRef(volume, pin));
  return row === undefined ? undefined : decodePin(row.meta);
}

export function isSamePoint(a: Pin, b: Pin): boolean {
  const pointOf = ({ sizeBytes, border, checkpoint, tail }: Pin) =>
    JSON.parse(JSON.stringify({ sizeBytes, border, checkpoint, tail })) as unknown;
  return isDeepStrictEqual(pointOf(a), pointOf(b));
}

/** Whether both pins come from the same attempt. IDs can be reused. */
export function isSamePin(a: Pin, b: Pin): boolean {
  return a.createdUs === b.createdUs && isSamePoint(a, b);
}

/**
 * Writes a draft if the row is absent or equals `stray`, and returns the resulting row. A hidden
 * or expiring pin may use the devices' reserve, so that a full cluster allows reads and reverts.
 */
export async function draftPin(tables: Tables, pin: Pin, stray?: Pin): Promise<Pin> {
  let now = pin;
  await tables.update(
    pinRef(pin.volume, pin.id),
    (row) => {
      const present = row && decodePin(row.meta);
      const stays = present !== undefined && (stray === undefined || !isSamePin(present, stray));
      now = stays ? present : { ...pin, isDraft: true };
      return stays ? 'keep' : rowOf(now);
    },
    { frees: pin.state === 'hidden' || pin.expiresUs !== undefined },
  );
  return now;
}

/** Undefined if the draft was withdrawn meanwhile. */
export async function confirmPin(tables: Tables, pin: Pin): Promise<Pin | undefined> {
  const now = await changePin(tables, pin.volume, pin.id, (present) => {
    const { isDraft: _draft, ...confirmed } = present;
    return isSamePin(present, pin) ? confirmed : present;
  });
  return now !== undefined && isSamePin(now, pin) ? now : undefined;
}

/** Undefined if the pin does not exist. Otherwise its creator can no longer roll it back. */
export function publishPin(tables: Tables, volume: string, id: string): Promise<Pin | undefined> {
  return changePin(tables, volume, id, (present) => ({ ...present, isTold: true }));
}

/** Deletes the pin's row if it is still a draft. Returns the pin if it is confirmed. */
export async function withdrawDraft(tables: Tables, pin: Pin): Promise<Pin | undefined> {
  let confirmed: Pin | undefined;
  await tables.update(pinRef(pin.volume, pin.id), (row) => {
    const present = row && decodePin(row.meta);
    confirmed = undefined;
    if (present === undefined || !isSamePin(present, pin)) return 'keep';
    if (present.isDraft === true) return 'delete';
    confirmed = present;
    return 'keep';
  });
  return confirmed;
}

/** Leaves a newer pin with the same ID untouched. */
export async function deletePinRow(tables: Tables, pin: Pin): Promise<void> {
  await tables.update(pinRef(pin.volume, pin.id), (row) =>
    row !== undefined && isSamePin(decodePin(row.meta), pin) ? 'delete' : 'keep',
  );
}

/** Undefined if the pin does not exist. */
export async function changePin(
  tables: Tables,
  volume: string,
  id: string,
  change: (pin: Pin) => Pin,
): Promise<Pin | undefined> {
  let changed: Pin | undefined;
  await tables.update(
    pinRef(volume, id),
    (present) => {
      if (present === undefined) {
        changed = undefined;
        return 'keep';
      }
      changed = change(decodePin(present.meta));
      return rowOf(changed);
    },
    { frees: true },
  );
  return changed;
}

export async function listPins(tables: Tables, volume: string): Promise<Pin[]> {
  const pins: Pin[] = [];
  for await (const row of rowsOf(tables, pinTable, volume)) pins.push(decodePin(row.meta));
  return pins;
}

export async function* rowsOf(tables: Tables, table: string, partition: string) {
  let marker: string | undefined;
  for (;;) {
    const page = await tables.list({
      table,
      partition,
      limit: pageRows,
      ...(marker === undefined ? {} : { marker }),
    });
    let last: StoredRow | undefined;
    for (const { row } of page.entries) {
      if (row === undefined) continue;
      last = row;
      yield row;
    }
    if (!page.more || last === undefined) return;
    marker = last.sort;
  }
}

function userRef(volume: string, pin: string, user: string): RowRef {
  return { table: userTable, partition: volume, sort: `${pin}/${user}` };
}

/** Holds the pin until `stopUsing`. Fails with `missing` for a draft, ending or deleted pin. */
export async function usePin(
  tables: Tables,
  volume: string,
  pin: string,
  user: string,
): Promise<Pin> {
  const empty = Buffer.alloc(0);
  await tables.put(
    userRef(volume, pin, user),
    { meta: empty, bytes: 0, body: empty },
    { frees: true },
  );
  const present = await findPin(tables, volume, pin);
  if (present !== undefined && present.state !== 'ending' && present.isDraft !== true)
    return present;
  await stopUsing(tables, volume, pin, user);
  throw missingSnapshot(volume, pin);
}

export async function stopUsing(
  tables: Tables,
  volume: string,
  pin: string,
  user: string,
): Promise<void> {
  await tables.delete(userRef(volume, pin, user));
}

export async function isUsing(
  tables: Tables,
  volume: string,
  pin: string,
  user: string,
): Promise<boolean> {
  return (await tables.get(userRef(volume, pin, user))) !== undefined;
}

export async function hasUsers(tables: Tables, volume: string, pin: string): Promise<boolean> {
  const page = await tables.list({
    table: userTable,
    partition: volume,
    prefix: `${pin}/`,
    limit: 1,
  });
  return page.entries.length > 0;
}

/** The users of all pins of the volume. */
export async function listUsers(tables: Tables, volume: string): Promise<string[]> {
  const users: string[] = [];
  for await (const { sort } of rowsOf(tables, userTable, volume))
    users.push(sort.slice(sort.indexOf('/') + 1));
  return users;
}

export function missingSnapshot(volume: string, snapshot: string): Failure {
  return new Failure('missing', 'snapshot-missing', 'Snapshot not found. Check its name or ID', {
    facts: { volumeId: volume, snapshot },
  });
}
