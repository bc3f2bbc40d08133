/** Simulated S3 and Swift clients, which record each request and its outcome in a history. */
import type { Buffer } from 'node:buffer';
import { Failure, isFailure, type Random, type VirtualClock } from '#common';
import type { ObjectRef, ObjectService, PutOutcome } from '#objects';
import { lockModeField, lockUntilField, storageClassField } from '#objects';
import { objectTable, versionTable } from '../../../objects/rows/tables.ts';
import { outcomeOf, type RecordedSteps, record } from '../simulation/record.ts';
import type { UnknownOutcomes } from '../simulation/unknown-outcomes.ts';
import type { Contents } from './contents.ts';
import type { KeyHistory } from './key-history.ts';
import { listAll, versionsIn } from './listings.ts';
import type { ModelContainer } from './model-container.ts';
import type { ObjectApiNode } from './object-api-node.ts';
import { type ReadResult, readObject } from './read-object.ts';
import { ignoringFailures, refusedBy } from './refused-by.ts';
import { completeUpload } from './upload-client.ts';
import {
  creates,
  currentOf,
  deletes,
  deletesVersion,
  puts,
  reads,
  readsVersion,
} from './versions-model.ts';

type Sent = Parameters<ObjectService['objects']['put']>[0]['body'];

export const account = 'AUTH_sim';

export interface ObjectClientParts {
  readonly time: VirtualClock;
  readonly random: Random;
  readonly fronts: readonly Pick<ObjectApiNode, 'ask' | 'name'>[];
  /** The keys that are currently in use. */
  readonly names: () => readonly KeyHistory[];
  readonly contents: Contents;
  readonly report: (violation: string) => void;
  readonly onDoubt: (name: KeyHistory) => void;
  readonly doubts: Pick<UnknownOutcomes, 'await'>;
}

const togetherMs = 10_000;
const lockedMsMax = 3 * 3_600_000;
const slowestPieceMs = 90_000;
/** The maximum clock skew of API nodes. */
const skewMs = 5_000;
/** Shorter bodies are replicated, whatever their storage class. */
const fragmentBytesMin = 16_384;
/** Body sizes: inline, replicated, and long enough for erasure coding. */
const lengths = [
  [0, 200],
  [0, 9_000],
  [fragmentBytesMin, 20_000],
  [fragmentBytesMin, 20_000],
] as const;
/** One change in this many has an unknown outcome; more often for multi-step operations. */
const doubtEvery = { short: 40, long: 4, move: 2 };
const aborted = new Failure('closed', 'body-aborted', 'The client left');

export class ObjectClient {
  readonly parts: ObjectClientParts;
  thinkMs = 15_000;
  isPaused = false;
  operations = 0;
  private isBusy = false;

  constructor(parts: ObjectClientParts) {
    this.parts = parts;
  }

  get isIdle(): boolean {
    return !this.isBusy;
  }

  /** Never returns. */
  async run(): Promise<void> {
    const { time, random } = this.parts;
    for (;;) {
      await time.sleep(-Math.log(1 - random.unit()) * this.thinkMs);
      if (random.below(2) === 0) await time.sleep(togetherMs - (time.monotonicMs() % togetherMs));
      await this.busy(() => this.something());
    }
  }

  /** Reads a key after a change with an unknown outcome. */
  look(name: KeyHistory): Promise<void> {
    return this.busy(() => this.read(name));
  }

  /** Writes immediately and in one piece, unless the client is busy. */
  write(name: KeyHistory): Promise<void> {
    const { write, bytes } = this.parts.contents.make(this.length());
    return name.isFull ? Promise.resolve() : this.busy(() => this.put(name, write, bytes));
  }

  private async busy(work: () => Promise<void>): Promise<void> {
    if (this.isPaused || this.isBusy) return;
    this.isBusy = true;
    try {
      await work();
    } finally {
      this.isBusy = false;
    }
  }

  private async something(): Promise<void> {
    const { random } = this.parts;
    const name = this.some(this.parts.names());
    if (random.below(4) === 0) return await this.move(name);
    if (name.isFull) return;
    this.operations += 1;
    const kind = random.below(20);
    if (kind < 5) await this.read(name);
    else if (kind < 10) await this.putSlowly(name);
    else if (kind < 12) await this.remove(name);
    else if (kind === 12) await this.create(name);
    else if (kind < 15) await completeUpload(this, name);
    else if (kind === 15) await this.readVersion(name);
    else if (kind < 18) await this.removeVersion(name, kind === 17);
    else if (kind === 18) await this.listVersion(name);
    else await this.list(name.box);
  }

  some<T>(from: readonly T[]): T {
    const result = from[this.parts.random.below(from.length)];
    if (result === undefined) throw new RangeError('nothing to choose from');
    return result;
  }

  /** Calls a random API node. Undefined if the request failed or its outcome is unknown. */
  attempt<T>(run: (service: ObjectService) => Promise<T>): Promise<T | undefined> {
    return ignoringFailures(() => this.some(this.parts.fronts).ask(run));
  }

  /** Opens the container and runs a request. One request in twelve is abandoned early. */
  async ask<T>(
    { box, name }: KeyHistory,
    run: (service: ObjectService, ref: ObjectRef) => Promise<T>,
    front = this.some(this.parts.fronts),
  ): Promise<T | 'died'> {
    const { random, time } = this.parts;
    const answer = front.ask(async (service) =>
      run(service, { container: await service.containers.open(account, box.name), name }),
    );
    if (random.below(12) > 0) return await answer;
    answer.catch(() => undefined);
    const left = time.sleep(random.unit() * 2_000).then(() => 'died' as const);
    return await Promise.race([answer, left]);
  }

  /** Like `ask`, but may lose the replies. Other clients leave the key alone meanwhile. */
  async change<T>(
    name: KeyHistory,
    run: (service: ObjectService, ref: ObjectRef) => Promise<T>,
    kind: keyof typeof doubtEvery = 'short',
  ): Promise<T | 'died'> {
    const { fronts, random, doubts } = this.parts;
    const front = this.some(fronts);
    // A transition does not change the content, so its unknown outcomes need no limit.
    const mayBe = kind === 'move' || name.openChanges === 0;
    if (!mayBe || random.below(doubtEvery[kind]) > 0) return await this.ask(name, run, front);
    let container: string | undefined;
    const table = random.below(4) === 0 ? versionTable : objectTable;
    const callOff = doubts.await(front.name, (row) => {
      // Partition keys end with the shard, and sort keys with the version.
      const isIt = row.partition.split('/')[0] === container && row.table === table;
      if (!isIt || row.sort.split('\0')[0] !== name.name) return false;
      name.isInDoubt = true;
      return true;
    });
    try {
      const noted = (service: ObjectService, ref: ObjectRef) => {
        container = ref.container.id;
        return run(service, ref);
      };
      return await this.ask(name, noted, front);
    } finally {
      callOff();
      name.isInDoubt = false;
    }
  }

  async record<T>(name: KeyHistory, what: string, steps: RecordedSteps<T>): Promise<T | undefined> {
    const { time, onDoubt } = this.parts;
    return await record(time, name, what, steps, () => onDoubt(name));
  }

  /** Streams the body, sometimes over minutes. One client in eight disconnects midway. */
  async *send(bytes: Buffer): AsyncIterable<Buffer> {
    const { random, time } = this.parts;
    const pieces = 1 + random.below(4);
    const step = Math.ceil(bytes.length / pieces);
    const leavesAt = random.below(8) === 0 ? random.below(bytes.length) : bytes.length;
    const isSlow = random.below(2) === 0;
    for (let at = 0; at < bytes.length; at += step) {
      if (isSlow && !this.isPaused) await time.sleep(random.unit() * slowestPieceMs);
      if (at > leavesAt) throw aborted;
      yield bytes.subarray(at, at + step);
    }
  }

  length(): number {
    const { random } = this.parts;
    const [least, more] = this.some(lengths);
    return least + random.below(more);
  }

  private lockFor({ box }: KeyHistory): { readonly system?: Record<string, string> } {
    const { random, time } = this.parts;
    if (box.plan.isLocking !== true || random.below(2) === 0) return {};
    const untilS = Math.floor(time.nowUs() / 1_000_000 + (random.unit() * lockedMsMax) / 1000);
    return { system: { [lockModeField]: 'COMPLIANCE', [lockUntilField]: String(untilS) } };
  }

  private noteWritten(name: KeyHistory, write: number, outcome: PutOutcome): void {
    const { versionId, system } = outcome.info;
    name.noteId(versionId, write);
    const untilS = Number(system[lockUntilField] ?? 0);
    if (untilS > 0) name.box.locks.set(write, untilS);
  }

  private async putSlowly(name: KeyHistory): Promise<void> {
    const { write, bytes } = this.parts.contents.make(this.length());
    await this.put(name, write, bytes, () => this.send(bytes));
  }

  private async put(
    name: KeyHistory,
    write: number,
    bytes: Buffer,
    body: () => Sent = () => bytes,
  ): Promise<void> {
    const fields = this.lockFor(name);
    const outcome = await this.record(name, `put ${write}`, {
      run: () =>
        this.change(name, (service, ref) =>
          service.objects
            .put({ ...ref, body: body(), length: bytes.length, ...fields })
            .catch(ifAborted),
        ),
      apply: (done) => (done === 'refused' ? (state) => ({ next: state }) : puts(write)),
      maybe: puts(write),
      say: (done) => (done === 'refused' ? 'broken off' : (done.info.versionId ?? '')),
    });
    if (outcome !== undefined && outcome !== 'refused') this.noteWritten(name, write, outcome);
  }

  async create(name: KeyHistory): Promise<void> {
    const { write, bytes } = this.parts.contents.make(this.length());
    const outcome = await this.record(name, `create ${write}`, {
      run: () =>
        this.change(name, (service, ref) =>
          service.objects
            .put({ ...ref, body: bytes, conditions: { ifNoneMatch: ['*'] } })
            .catch((error: unknown) => refusedBy(error, 'condition-failed')),
        ),
      apply: (done) => creates(write, done !== 'refused'),
      maybe: (state) => (currentOf(state) === undefined ? puts(write)(state) : { next: state }),
      say: (done) => (done === 'refused' ? 'refused' : (done.info.versionId ?? '')),
    });
    if (outcome !== undefined && outcome !== 'refused') this.noteWritten(name, write, outcome);
  }

  private async remove(name: KeyHistory): Promise<void> {
    const { write } = this.parts.contents.make(0);
    const outcome = await this.record(name, `delete ${write}`, {
      run: () => this.change(name, (service, ref) => service.objects.delete(ref)),
      apply: () => deletes(write),
      maybe: deletes(write),
    });
    name.noteMarker(outcome?.versionId, write);
  }

  async read(name: KeyHistory): Promise<void> {
    const result = await this.record<ReadResult>(name, 'get', {
      run: () => this.ask(name, (service, ref) => readObject(service, this.parts.contents, ref)),
      apply: (seen) =>
        'wrong' in seen ? (state) => ({ next: state, isRead: true }) : reads(seen.write),
      say: (seen) => ('wrong' in seen ? seen.wrong : String(seen.write)),
    });
    this.check(name, 'current', result);
  }

  /** Changes the storage class. The content is unaffected, so the history does not record it. */
  async move(name: KeyHistory): Promise<void> {
    const { random } = this.parts;
    const versions = [...name.writes.keys()];
    const options =
      versions.length > 0 && random.below(2) === 0 ? { versionId: this.some(versions) } : {};
    await ignoringFailures(() =>
      this.change(
        name,
        async ({ objects }, ref) => {
          // Smaller objects do not move.
          if ((await objects.head(ref, options)).size < fragmentBytesMin) return;
          await objects.move(
            ref,
            (present) => ({ ...present, system: inOtherClass(present.system) }),
            options,
          );
        },
        'move',
      ),
    );
  }

  private check(name: KeyHistory, which: string, result: ReadResult | undefined): void {
    if (result !== undefined && 'wrong' in result)
      this.parts.report(`${name.box.name}/${name.name} (${which}): ${result.wrong}`);
  }

  async readVersion(name: KeyHistory): Promise<void> {
    if (name.writes.size === 0) return;
    const [versionId, write] = this.some([...name.writes]);
    const result = await this.record<ReadResult>(name, `get version ${write}`, {
      run: () =>
        this.ask(name, (service, ref) =>
          readObject(service, this.parts.contents, ref, { versionId }),
        ),
      // A delete marker reads the same whether or not it exists.
      apply: (seen) =>
        'write' in seen && !name.markers.has(write)
          ? readsVersion(write, seen.write !== undefined)
          : (state) => ({ next: state, isRead: true }),
      say: (seen) => ('wrong' in seen ? seen.wrong : String(seen.write)),
    });
    this.check(name, versionId, result);
    if (result !== undefined && 'write' in result && result.write !== undefined)
      if (result.write !== write)
        this.parts.report(`${name.name}: version ${versionId} is ${result.write}, not ${write}`);
  }

  /** A listing in short pages shows a version once, unless it was deleted. */
  async listVersion(name: KeyHistory): Promise<void> {
    if (name.writes.size === 0) return;
    const [versionId, write] = this.some([...name.writes]);
    const limit = 1 + this.parts.random.below(8);
    const count = await this.record<number>(name, `list version ${write}`, {
      run: () =>
        this.ask(name, async (service, { container }) => {
          const versions = await versionsIn(service, container, { limit, prefix: name.name });
          return (versions.get(name.name) ?? []).filter((one) => one.versionId === versionId)
            .length;
        }),
      apply: (seen) => readsVersion(write, seen > 0),
      say: String,
    });
    if (count !== undefined && count > 1)
      this.parts.report(`${name.name}: version ${write} is listed twice`);
  }

  /** Immediately overwrites the key, or deletes its newest version. */
  disturb(name: KeyHistory): Promise<void> {
    return this.parts.random.below(2) === 0 ? this.write(name) : this.removeNewest(name);
  }

  removeNewest(name: KeyHistory): Promise<void> {
    return name.isFull ? Promise.resolve() : this.busy(() => this.removeVersion(name, true));
  }

  private async removeVersion(name: KeyHistory, isNewest = false): Promise<void> {
    if (name.writes.size === 0) return;
    const [versionId, write] = this.some([...name.writes].slice(isNewest ? -1 : 0));
    const lockedUntilMs = (name.box.locks.get(write) ?? 0) * 1000;
    const isLocked = lockedUntilMs > this.parts.time.nowUs() / 1000 + skewMs;
    const maybe = deletesVersion(write);
    const outcome = await this.record(name, `delete version ${write}`, {
      run: () =>
        this.change(name, (service, ref) =>
          service.objects
            .delete(ref, { versionId })
            .then(() => 'done' as const)
            .catch((error: unknown) => refusedBy(error, 'version-locked')),
        ),
      apply: (done) => (done === 'done' ? deletesVersion(write) : readsVersion(write, true)),
      ...(isLocked ? {} : { maybe }),
      say: String,
    });
    if (outcome === 'done' && isLocked)
      this.parts.report(`${name.name}: version ${write} was deleted and is locked`);
    if (outcome === 'done') name.writes.delete(versionId);
  }

  /** The listing must match every key that did not change while it ran. */
  private async list(box: ModelContainer): Promise<void> {
    const of = this.parts.names().filter((one) => one.box === box);
    const quiet = of.filter((one) => one.inFlight === 0 && one.openChanges === 0);
    const before = quiet.map((one) => ({ one, changes: one.changes, may: outcomeOf(one) }));
    const [first] = of;
    if (first === undefined) return;
    try {
      const listed = await this.ask(first, (service, { container }) =>
        listAll(service, container, 1 + this.parts.random.below(5)),
      );
      if (listed === 'died') return;
      for (const { one, changes, may } of before) {
        if (one.changes !== changes || may === undefined) continue;
        const isThere = [...may].some((state) => currentOf(state) !== undefined);
        if (listed.has(one.name) !== isThere)
          this.parts.report(
            `${box.name}/${one.name} is ${isThere ? 'not ' : ''}listed: ${[...may]}`,
          );
      }
    } catch (error) {
      if (!isFailure(error)) throw error;
    }
  }
}

function inOtherClass(system: Readonly<Record<string, string>>): Record<string, string> {
  const isCold = system[storageClassField] === 'GLACIER_IR';
  return { ...system, [storageClassField]: isCold ? 'STANDARD' : 'GLACIER_IR' };
}

function ifAborted(error: unknown): 'refused' {
  if (error !== aborted) throw error;
  return 'refused';
}
