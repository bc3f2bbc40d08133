/**
 * Pins (docs/formats/volume-pin.md): points of a volume that something still refers to: a snapshot that a user sees, what a clone was made of, what a
 * backup or a reader is at. A pin is a row under its volume's partition key; who uses it (clones) are rows beside it.
 *
 * Invariant: who begins to use a pin writes its own row first and reads the pin's afterwards; who ends a pin marks it first and looks for users
 * afterwards. So one of the two always sees the other.
 *
 * Invariant: a row is a draft until its writer has seen, after writing it, that nobody has opened the volume since the point was taken. Every later
 * opening finds such a row and keeps what it refers to. A row whose write failed may come to light after an opening has missed it, and stays a draft.
 */
import { isDeepStrictEqual } from 'node:util';
import type { RowRef, StoredRow, Tables } from '#cluster';
import { Failure } from '#common';
import { Fields, headFailure, parseObject } from '../fields.ts';
import { checkTail, decodeManifest, type Manifest } from '../head/head.ts';

const pinTable = 'volume-pin';
const userTable = 'volume-pin-user';
const pageRows = 1000;

/** `live`: a snapshot; `hidden`: only its users keep it; `ending`: no one may begin to use it any more. */
export type PinState = 'live' | 'hidden' | 'ending';

export interface Pin extends Manifest {
  readonly id: string;
  readonly volume: string;
  readonly name: string;
  readonly state: PinState;
  readonly sizeBytes: number;
  readonly createdUs: number;
  /** The number of the first segment that is not in it: what it refers to was written before. */
  readonly border: number;
  /** A client has seen the pin, so its creator must not roll it back after a later failure. */
  readonly isTold?: boolean;
  /** What it refers to may be gone: nobody sees or uses it. */
  readonly isDraft?: boolean;
}

function pinRef(volume: string, pin: string): RowRef {
  return { table: pinTable, partition: volume, sort: pin };
}

export function encodePin(pin: Pin): Buffer {
  return Buffer.from(JSON.stringify({ format: 'pileus-volume-pin', version: 1, ...pin }));
}

export function decodePin(meta: Buffer): Pin {
  const fields = new Fields(parseObject(meta.toString('utf8')));
  if (fields.text('format') !== 'pileus-volume-pin' || fields.whole('version') !== 1)
    throw headFailure('format');
  const state = fields.text('state');
  if (state !== 'live' && state !== 'hidden' && state !== 'ending') throw headFailure('state');
  const pin: Pin = {
    id: fields.text('id'),
    volume: fields.text('volume'),
    name: fields.text('name'),
    state,
    sizeBytes: fields.whole('sizeBytes'),
    createdUs: fields.whole('createdUs'),
    border: fields.whole('border'),
    ...decodeManifest(fields),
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

/** Whether two pins refer to the same content. */
export function isSamePoint(a: Pin, b: Pin): boolean {
  const pointOf = ({ sizeBytes, border, checkpoint, tail }: Pin) =>
    JSON.parse(JSON.stringify({ sizeBytes, border, checkpoint, tail })) as unknown;
  return isDeepStrictEqual(pointOf(a), pointOf(b));
}

/** Whether one attempt made both; an id may be used again. */
export function isSamePin(a: Pin, b: Pin): boolean {
  return a.createdUs === b.createdUs && isSamePoint(a, b);
}

/** Writes a draft where there is no row, or in the place of `stray`; returns what is there now. A reader's pin may use the reserve of full devices. */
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
    { frees: pin.state === 'hidden' },
  );
  return now;
}

/** Makes a draft count; undefined when it was taken back meanwhile. */
export async function confirmPin(tables: Tables, pin: Pin): Promise<Pin | undefined> {
  const now = await changePin(tables, pin.volume, pin.id, (present) => {
    const { isDraft: _draft, ...confirmed } = present;
    return isSamePin(present, pin) ? confirmed : present;
  });
  return now !== undefined && isSamePin(now, pin) ? now : undefined;
}

/** Undefined if the pin does not exist. Otherwise its creator can no longer roll it back. */
export function tellOfPin(tables: Tables, volume: string, id: string): Promise<Pin | undefined> {
  return changePin(tables, volume, id, (present) => ({ ...present, isTold: true }));
}

/** Deletes the row of this pin while it is a draft; returns it when it counts already. */
export async function takeBackDraft(tables: Tables, pin: Pin): Promise<Pin | undefined> {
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

/** Another pin that has its id by now stays. */
export async function deletePinRow(tables: Tables, pin: Pin): Promise<void> {
  await tables.update(pinRef(pin.volume, pin.id), (row) =>
    row !== undefined && isSamePin(decodePin(row.meta), pin) ? 'delete' : 'keep',
  );
}

/** Changes the state; undefined when there is no such pin. */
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

async function* rowsOf(tables: Tables, table: string, partition: string, prefix?: string) {
  let marker: string | undefined;
  for (;;) {
    const page = await tables.list({
      table,
      partition,
      limit: pageRows,
      ...(prefix === undefined ? {} : { prefix }),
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

/** Begins to use a pin: it stays until `stopUsing`. `missing` when it is a draft, ending or gone. */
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
  const found = await findPin(tables, volume, pin);
  if (found !== undefined && found.state !== 'ending' && found.isDraft !== true) return found;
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

export async function hasUsers(tables: Tables, volume: string, pin: string): Promise<boolean> {
  const page = await tables.list({
    table: userTable,
    partition: volume,
    prefix: `${pin}/`,
    limit: 1,
  });
  return page.entries.length > 0;
}

export function missingSnapshot(volume: string, snapshot: string): Failure {
  return new Failure('missing', 'snapshot-missing', 'Snapshot not found. Check its name or ID', {
    facts: { volumeId: volume, snapshot },
  });
}
