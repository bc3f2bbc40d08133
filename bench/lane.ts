/**
 * A lane is one simulated client: a connection and a closed loop of random operations. Reads pick
 * from the population written before the run. Writes cycle through the names of the lane's thread,
 * and deletes remove the oldest of those that still exists.
 */
import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf, systemCodeOf } from '#common';
import { bodyOf } from './bodies.ts';
import type { Connection } from './connection.ts';
import type { Dialect } from './dialect.ts';
import { recordError, type Tally } from './tally.ts';
import {
  type ObjectWorkload,
  type OperationKind,
  operationKinds,
  populationOf,
  type SizeShare,
  writtenNamesOf,
} from './workload.ts';

/** The pause after a failure, so that a dead server does not cause a busy loop. */
const AFTER_ERROR_MS = 10;
/** Limits one list operation, so that a server with tiny pages cannot block a lane. */
const PAGES_MAX = 10_000;
const PAGE_ROWS_MAX = 10_000;
const FOLDER_PAGE_ROWS = 100;

export interface NamedObject {
  readonly name: string;
  readonly sizeBytes: number;
}

export const populationName = (sizeBytes: number, index: number): string =>
  `r${sizeBytes}/${index}`;

const folderName = (folder: number): string => `f${folder}/`;

export const listedName = ({ listed, listRows, likeWarp }: ObjectWorkload, index: number): string =>
  `${likeWarp ? folderName(Math.floor(index / listRows)) : `l${listed.sizeBytes}/`}${index}`;

export class WrittenNames {
  readonly #thread: number;
  readonly #next = new Map<number, number>();
  /** In write order, with each name once. */
  readonly #present: Map<string, NamedObject>;

  /** `present` were written before the run and may be deleted in it. */
  constructor(thread: number, present: readonly NamedObject[]) {
    this.#thread = thread;
    this.#present = new Map(present.map((object) => [object.name, object]));
  }

  take(sizeBytes: number, isNew = false): NamedObject {
    const at = this.#next.get(sizeBytes) ?? 0;
    this.#next.set(sizeBytes, at + 1);
    const name = `w${sizeBytes}/${this.#thread}-${isNew ? at : at % writtenNamesOf(sizeBytes)}`;
    this.#present.delete(name); // No lane may delete it during the overwrite.
    return { name, sizeBytes };
  }

  written(object: NamedObject): void {
    this.#present.set(object.name, object);
  }

  /** An evenly spread sample of the existing objects. */
  sample(max: number): NamedObject[] {
    const step = Math.max(1, Math.floor(this.#present.size / max));
    return [...this.#present.values()].filter((_, at) => at % step === 0).slice(0, max);
  }

  takeForDelete(): NamedObject | undefined {
    const [oldest] = this.#present.values();
    if (oldest) this.#present.delete(oldest.name);
    return oldest;
  }
}

export interface LaneContext {
  readonly connection: Connection;
  readonly dialect: Dialect;
  readonly workload: ObjectWorkload;
  readonly names: WrittenNames;
  readonly draw: () => number;
  readonly tally: Tally;
}

/**
 * Runs until `untilMs` (on `performance.now`), or until nothing is left to delete. The first
 * operation runs however late the lane starts: a row with no operation and no error says nothing.
 */
export async function runLane(lane: LaneContext, untilMs: number): Promise<void> {
  const onlyDeletes = operationKinds.every(
    (kind) => kind === 'delete' || lane.workload.mix[kind] === 0,
  );
  do {
    let kind = drawKind(lane);
    const victim = kind === 'delete' ? lane.names.takeForDelete() : undefined;
    if (kind === 'delete' && victim === undefined) {
      if (onlyDeletes) return;
      kind = 'write'; // Nothing exists to delete yet.
    }
    await measured(lane, kind, () => perform(lane, kind, victim));
  } while (performance.now() < untilMs);
}

/** Runs one operation on each object, to fill, verify or clean up. */
export async function runOnce(
  lane: LaneClient,
  kind: 'read' | 'write' | 'delete',
  objects: readonly NamedObject[],
): Promise<void> {
  for (const object of objects) {
    await measured(lane, kind, async () => {
      if (kind === 'write') return await write(lane, object);
      if (kind === 'delete') return await remove(lane, object);
      return await read(lane, object, true);
    });
  }
}

/** The payload size in bytes, or a description of the error. */
type Outcome = number | { readonly wrong: string };

async function measured(
  lane: Pick<LaneContext, 'tally'>,
  kind: OperationKind,
  operation: () => Promise<Outcome>,
): Promise<void> {
  const started = performance.now();
  let outcome: Outcome;
  try {
    outcome = await operation();
  } catch (error) {
    outcome = { wrong: systemCodeOf(error) ?? messageOf(error).slice(0, 80) };
  }
  if (typeof outcome === 'number') {
    const tally = lane.tally.operations[kind];
    tally.count++;
    tally.bytes += outcome;
    tally.latency.record(Math.max(1, Math.round((performance.now() - started) * 1000)));
  } else {
    recordError(lane.tally, kind, `${kind} ${outcome.wrong}`);
    await sleep(AFTER_ERROR_MS);
  }
}

async function perform(
  lane: LaneContext,
  kind: OperationKind,
  victim: NamedObject | undefined,
): Promise<Outcome> {
  if (kind === 'list') return await (lane.workload.likeWarp ? listFolder : list)(lane);
  if (kind === 'delete' && victim) return await remove(lane, victim);
  const sizeBytes = drawSize(lane.workload.sizes, lane.draw());
  if (kind === 'write') {
    const object = lane.names.take(sizeBytes, lane.workload.likeWarp);
    const outcome = await write(lane, object, lane.workload.likeWarp);
    if (typeof outcome === 'number') lane.names.written(object);
    return outcome;
  }
  const index = Math.floor(lane.draw() * populationOf(lane.workload, sizeBytes));
  const object = { name: populationName(sizeBytes, index), sizeBytes };
  if (kind === 'stat') return await stat(lane, object);
  const verify = lane.tally.operations.read.count % lane.workload.verifyEvery === 0;
  return await read(lane, object, verify);
}

type LaneClient = Pick<LaneContext, 'connection' | 'dialect' | 'tally'>;

async function read(lane: LaneClient, object: NamedObject, verify: boolean): Promise<Outcome> {
  const answer = await lane.connection.send(lane.dialect.object('GET', object.name), verify);
  if (answer.status !== 200) return { wrong: `status ${answer.status}` };
  if (answer.bytes !== object.sizeBytes) return corrupt(lane, 'length');
  if (answer.body) {
    if (!answer.body.equals(bodyOf(object.name, object.sizeBytes))) return corrupt(lane, 'body');
    lane.tally.verified++;
  }
  return answer.bytes;
}

async function stat(lane: LaneClient, object: NamedObject): Promise<Outcome> {
  const answer = await lane.connection.send(lane.dialect.object('HEAD', object.name), false);
  if (answer.status !== 200) return { wrong: `status ${answer.status}` };
  const length = Number(lane.connection.header('content-length'));
  return length === object.sizeBytes ? 0 : corrupt(lane, 'length');
}

function corrupt(lane: LaneClient, what: string): Outcome {
  lane.tally.corrupt++;
  return { wrong: `wrong ${what}` };
}

async function write(lane: LaneClient, object: NamedObject, isSigned = false): Promise<Outcome> {
  const body = bodyOf(object.name, object.sizeBytes);
  const answer = await lane.connection.send(
    lane.dialect.object('PUT', object.name, body, isSigned),
    false,
  );
  return answer.status === 200 || answer.status === 201
    ? object.sizeBytes
    : { wrong: `status ${answer.status}` };
}

async function remove(lane: LaneClient, object: NamedObject): Promise<Outcome> {
  const answer = await lane.connection.send(lane.dialect.object('DELETE', object.name), false);
  return answer.status === 204 || answer.status === 200 ? 0 : { wrong: `status ${answer.status}` };
}

async function list(lane: LaneContext): Promise<Outcome> {
  let [rows, bytes] = [0, 0];
  const { listed, listRows } = lane.workload;
  let isFirstRound = listed.objects > listRows;
  let after = isFirstRound
    ? listedName(lane.workload, Math.floor(lane.draw() * listed.objects))
    : undefined;
  for (let page = 0; page < PAGES_MAX && rows < listRows; page++) {
    const limit = Math.min(PAGE_ROWS_MAX, listRows - rows);
    const answer = await lane.connection.send(lane.dialect.page(after, limit), true);
    if (answer.status !== 200 || !answer.body) return { wrong: `status ${answer.status}` };
    bytes += answer.bytes;
    const page = lane.dialect.readPage(answer.body);
    rows += page.names.length;
    after = page.next;
    if (after !== undefined) continue;
    // A listing that started near the end wraps around once.
    if (!isFirstRound) break;
    isFirstRound = false;
  }
  lane.tally.rows += rows;
  return bytes;
}

async function listFolder(lane: LaneContext): Promise<Outcome> {
  const { listed, listRows } = lane.workload;
  const folder = folderName(Math.floor((lane.draw() * listed.objects) / listRows));
  let [rows, bytes] = [0, 0];
  let token: string | undefined;
  do {
    const request = lane.dialect.folderPage(folder, token, FOLDER_PAGE_ROWS);
    const answer = await lane.connection.send(request, true);
    if (answer.status !== 200 || !answer.body) return { wrong: `status ${answer.status}` };
    const page = lane.dialect.readPage(answer.body);
    bytes += answer.bytes;
    rows += page.names.length;
    token = page.names.length > 0 ? page.token : undefined;
  } while (token !== undefined && rows <= listRows);
  lane.tally.rows += rows;
  return rows === listRows ? bytes : corrupt(lane, 'listing');
}

function drawKind(lane: LaneContext): OperationKind {
  const { mix } = lane.workload;
  let left = lane.draw() * (mix.read + mix.stat + mix.write + mix.list + mix.delete);
  for (const kind of operationKinds) {
    left -= mix[kind];
    if (left < 0) return kind;
  }
  return operationKinds.find((kind) => mix[kind] > 0) ?? 'read';
}

function drawSize(sizes: readonly SizeShare[], drawn: number): number {
  let left = drawn * sizes.reduce((sum, share) => sum + share.weight, 0);
  for (const share of sizes) {
    left -= share.weight;
    if (left < 0) return share.sizeBytes;
  }
  return sizes.at(-1)?.sizeBytes ?? 0;
}
