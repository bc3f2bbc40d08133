/** Simulated clients of rows and blobs, which record each request and its outcome. */

import { isFailure, type Random, type VirtualClock } from '#common';
import type { Blobs, Code, RowValue, StoredRow } from '#quorum';
import { blobReadBytesMax } from '#wire';
import type { Value } from '../../storm/linearizability.ts';
import type { ApiNode } from './api-node.ts';
import { outcomeOf, type RecordedSteps, record } from './record.ts';
import { Bodies, bytesOfBody, type Register } from './registers.ts';
import type { SimIntervals } from './timing-profiles.ts';

export interface ClientParts {
  readonly time: VirtualClock;
  readonly random: Random;
  readonly front: ApiNode;
  readonly registers: readonly Register[];
  readonly bodies: Bodies;
  /** The erasure codes to choose from, besides replication. */
  readonly codes: readonly Code[];
  readonly paces: SimIntervals;
  readonly report: (violation: string) => void;
  /** Called after a change with an unknown outcome. */
  readonly onDoubt: (register: Register) => void;
}

const nothing = Buffer.alloc(0);
const textMax = 400;
const togetherMs = 10_000;
/** The first few keys get extra requests, for contention. */
const crowded = 4;
/** More unknown outcomes would make the linearizability search intractable. */
const openMax = 4;
const smallBytes = 20_000;
/** One body in this many spans two erasure-coding segments. */
const largeEvery = 50;
const largeBytes = 1_048_576;

export function rowOf(text: string): RowValue {
  // The body repeats part of the text, which exposes a body from another version.
  return { meta: Buffer.from(text), bytes: text.length, body: Buffer.from(text.slice(-20)) };
}

export class Client {
  private readonly parts: ClientParts;
  /** The mean delay between operations. */
  thinkMs = 20_000;
  /** The share of keys in use. The others stay idle long enough for tombstones to be purged. */
  share = 1;
  isPaused = false;
  private isBusy = false;
  private writes = 0;
  operations = 0;
  private readonly name: string;

  constructor(name: string, parts: ClientParts) {
    this.name = name;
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
      // Aligns clients in time, so that requests often collide.
      if (random.below(2) === 0) await time.sleep(togetherMs - (time.monotonicMs() % togetherMs));
      if (this.isPaused) continue;
      this.isBusy = true;
      try {
        await this.something();
      } finally {
        this.isBusy = false;
      }
    }
  }

  private async something(): Promise<void> {
    const { random, registers } = this.parts;
    const among = random.below(3) === 0 ? crowded : registers.length;
    const register = registers[Math.floor(random.below(among) * this.share)];
    if (register === undefined || register.isFull) return;
    this.operations += 1;
    const kind = random.below(20);
    if (kind < 5) await this.get(register);
    else if (kind < 9) await this.put(register, this.text());
    else if (kind < 11) await this.remove(register);
    else if (kind < 14) await this.putBody(register);
    else if (kind < 16) await this.list(register.partition);
    else if (kind < 18) await this.append(register);
    else await this.createOnly(register);
  }

  /** After an unknown outcome, reads and updates the key concurrently with other clients. */
  async look(register: Register): Promise<void> {
    if (this.isBusy) return;
    this.isBusy = true;
    try {
      for (let times = 0; times < 4 && !this.isPaused && !register.isFull; times++) {
        this.operations += 1;
        // Concurrent conditional updates make ballots compete.
        const changes = times === 0 && register.openChanges < openMax;
        if (changes && this.parts.random.below(3) === 0) await this.append(register);
        else await this.get(register);
      }
    } finally {
      this.isBusy = false;
    }
  }

  /** Reads every key on full disks, and changes some by using the reserve. Nothing may fail. */
  async useFullDisks(): Promise<void> {
    const { registers, random, report } = this.parts;
    for (const register of registers) {
      const { history } = register;
      const steps: Record<string, () => Promise<void>> = { read: () => this.get(register) };
      if (random.below(6) === 0) {
        steps.put = () => this.put(register, this.text(), true);
        steps.update = () => this.append(register, true);
        steps.delete = () => this.remove(register);
      }
      for (const [what, step] of Object.entries(steps)) {
        const before = history.length;
        await step();
        if (history[before]?.mayVanish !== false)
          report(`${register.name}: ${what} fails on full disks`);
      }
    }
  }

  async putAll(): Promise<void> {
    await Promise.all(this.parts.registers.map((register) => this.put(register, this.text())));
  }

  async getAll(): Promise<void> {
    await Promise.all(this.parts.registers.map((register) => this.get(register)));
  }

  private text(): string {
    return `${this.name}.${++this.writes}`;
  }

  private async record<T>(
    register: Register,
    what: string,
    steps: RecordedSteps<T>,
  ): Promise<T | undefined> {
    const { time, onDoubt } = this.parts;
    return await record(time, register, what, steps, () => onDoubt(register));
  }

  private async put(register: Register, text: string, frees = false): Promise<void> {
    const apply = () => ({ next: text });
    await this.record(register, `put ${text}`, {
      run: () =>
        this.parts.front.request(async ({ tables }) => {
          await tables.put(register.ref, rowOf(text), { frees });
        }),
      apply: () => apply,
      maybe: apply,
    });
  }

  private async remove(register: Register): Promise<void> {
    const apply = () => ({ next: undefined });
    await this.record(register, 'delete', {
      run: () => this.parts.front.request(({ tables }) => tables.delete(register.ref)),
      apply: () => apply,
      maybe: apply,
    });
  }

  /** Writes a blob and then its row, sometimes much later. */
  private async putBody(register: Register): Promise<void> {
    const { front, random, bodies, time } = this.parts;
    const { bodyMs } = this.parts.paces;
    const length = 1 + random.below(smallBytes);
    const { bytes, body } = bodies.make(
      random.below(largeEvery) === 0 ? largeBytes + length : length,
    );
    let id: string;
    try {
      const stored = await front.request(({ blobs }) => this.store(blobs, bytes));
      if (stored === 'died') return;
      id = stored.id;
      bodies.note(id, body);
      // One client in eight disconnects before it writes the row.
      if (random.below(8) === 0) return;
    } catch (error) {
      if (isFailure(error)) return;
      throw error;
    }
    const text = `${this.text()} in ${id}`;
    if (random.below(3) > 0) return await this.put(register, text);
    this.isBusy = false;
    const beganMs = time.monotonicMs();
    const isLate = () => time.monotonicMs() - beganMs > bodyMs;
    do await time.sleep(random.unit() * bodyMs);
    while (this.isPaused && !isLate());
    this.isBusy = true;
    if (!isLate() && !this.isPaused && !register.isFull) await this.put(register, text);
  }

  /** Replicated or erasure-coded, whole or streamed. */
  private async store(blobs: Blobs, bytes: Buffer): Promise<{ readonly id: string }> {
    const { random, codes } = this.parts;
    const disks = bytes.length % 2 === 0 ? 'ssd' : 'hdd';
    const options = { code: codes[random.below(codes.length + 1)], disks } as const;
    if (random.below(2) === 0) return await blobs.put([bytes], options);
    const writer = await blobs.open(options);
    try {
      const step = Math.ceil(bytes.length / (1 + random.below(4)));
      for (let at = 0; at < bytes.length; at += step)
        await writer.append([bytes.subarray(at, at + step)]);
      return await writer.commit();
    } catch (error) {
      await writer.abort();
      throw error;
    }
  }

  private async append(register: Register, frees = false): Promise<void> {
    const { front } = this.parts;
    const more = `+${this.text()}`;
    const longer = (state: Value) => shortened(`${state ?? ''}${more}`);
    await this.record(register, `append ${more}`, {
      run: () =>
        front.request(({ tables }) =>
          tables.update(register.ref, (row) => rowOf(longer(textOf(row))), { frees }),
        ),
      apply:
        ({ previous }) =>
        (state) =>
          state === textOf(previous) ? { next: longer(state) } : 'impossible',
      maybe: (state) => ({ next: longer(state) }),
      say: ({ previous }) => `to ${textOf(previous)}`,
    });
  }

  private async createOnly(register: Register): Promise<void> {
    const { front } = this.parts;
    const text = this.text();
    await this.record(register, `create ${text}`, {
      run: () =>
        front.request(({ tables }) =>
          tables.update(register.ref, (row) => (row === undefined ? rowOf(text) : 'keep')),
        ),
      apply:
        ({ changed }) =>
        (state) => {
          if (changed !== (state === undefined)) return 'impossible';
          return changed ? { next: text } : { next: state, isRead: true };
        },
      maybe: (state) => ({ next: state ?? text }),
      say: ({ changed }) => String(changed),
    });
  }

  private async get(register: Register): Promise<void> {
    const { front, report } = this.parts;
    const row = await this.record(register, 'get', {
      run: () => front.request(async ({ tables }) => ({ row: await this.read(tables, register) })),
      apply: (answer) => (state) =>
        state === answer.row ? { next: state, isRead: true } : 'impossible',
      say: (answer) => String(answer.row),
    });
    for (const id of Bodies.idsIn(row?.row)) {
      const wrong = await this.readBody(register, id);
      if (wrong !== undefined) report(`${register.name}: blob ${id} ${wrong}`);
    }
  }

  private async read(tables: ApiNode['cluster']['tables'], register: Register): Promise<Value> {
    const row = await tables.get(register.ref, { body: true });
    const text = row?.meta.toString();
    if (text !== undefined && (row?.body ?? nothing).toString() !== text.slice(-20))
      this.parts.report(`${register.name}: the meta of one version, the body of another`);
    return text;
  }

  /** Returns a violation, unless the blob is intact or no longer referenced. */
  private async readBody(register: Register, id: string): Promise<string | undefined> {
    const { front, bodies, random } = this.parts;
    const body = bodies.get(id);
    const offset = random.below(2) === 0 ? 0 : random.below(body.length);
    const length = random.below(2) === 0 ? blobReadBytesMax : random.below(smallBytes);
    try {
      const bytes = await front.request(({ blobs }) => blobs.read(id, offset, length));
      if (bytes === 'died' || bytes.equals(bytesOfBody(body, offset, length))) return undefined;
      return `has wrong bytes from ${offset} on`;
    } catch (error) {
      if (!isFailure(error, 'missing')) {
        if (isFailure(error)) return undefined;
        throw error;
      }
      return (await this.stillRefers(register, id)) ? 'is gone' : undefined;
    }
  }

  private async stillRefers(register: Register, id: string): Promise<boolean> {
    try {
      const row = await this.parts.front.request(({ tables }) => tables.get(register.ref));
      return row !== 'died' && Bodies.idsIn(row?.meta.toString()).includes(id);
    } catch (error) {
      if (isFailure(error)) return false;
      throw error;
    }
  }

  /** The listing must match every key that did not change while it ran. */
  private async list(partition: string): Promise<void> {
    const { front, registers, report } = this.parts;
    const of = registers.filter((one) => one.partition === partition);
    const before = new Map(of.filter((one) => one.isQuiet).map((one) => [one, one.changes]));
    const first = new Map([...before.keys()].map((one) => [one, outcomeOf(one)]));
    try {
      const request = { table: 'object', partition, limit: 1000 };
      const page = await front.request(({ tables }) => tables.list(request));
      if (page === 'died') return;
      const found = new Map(page.entries.map(({ row }) => [row?.sort, row?.meta.toString()]));
      for (const [register, changes] of before) {
        if (register.changes !== changes) continue;
        const allowed = first.get(register);
        const listed = found.get(register.sort);
        if (allowed !== undefined && !allowed.has(listed))
          report(`${register.name} is listed as ${listed}, not ${[...allowed].join(' or ')}`);
      }
    } catch (error) {
      if (!isFailure(error)) throw error;
    }
  }
}

/** Drops whole entries, so that no truncated blob ID is mistaken for another. */
function shortened(text: string): string {
  return text.length <= textMax ? text : text.slice(text.indexOf('+', text.length - textMax));
}

function textOf(row: StoredRow | undefined): Value {
  return row?.meta.toString();
}
