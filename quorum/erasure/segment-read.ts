/**
 * Reads a range within one segment of an erasure-coded blob, or several whole segments.
 *
 * 1. Read the data fragments that contain the range from their primaries, and decode nothing. But
 *    decoding costs less than a transfer, so a range that needs k fragments anyway takes the
 *    nearest k.
 * 2. If one fails or is slow, also read the same range of other fragments. Reconstruct the range if
 *    k of those fragments arrive first.
 * 3. If the primaries have too few fragments, query every other device that may have a fragment.
 */
import { Failure, giveBack, isFailure, shareLoan } from '#common';
import { blobMissing } from '../blobs/blob-key.ts';
import { giveAllBack, joinPieces, readPieces } from '../blobs/read-stream.ts';
import { isQueued, readOrder, shortestLimitMs } from '../gather.ts';
import { quorumFailure, type ReplicaFailure } from '../quorum.ts';
import type { Replica } from '../replica.ts';
import type { Deadline, TimerWheel } from '../timer-wheel.ts';
import { type CodedKey, type FragmentLocation, fragmentKey } from './fragment-locator.ts';
import type { Run } from './layout.ts';
import { coderOf, takeFragmentMemory } from './segments.ts';

export interface SegmentReadParts {
  readonly key: CodedKey;
  readonly owners: readonly Replica[];
  readonly elsewhere: () => Iterator<readonly FragmentLocation[], void, undefined>;
  readonly wheel: TimerWheel;
  readonly hedgeFloorMs: number;
  readonly runs: readonly Run[];
}

export interface SegmentBytes {
  /** One piece for each run. The pieces are lent. */
  readonly pieces: readonly Buffer[];
  readonly way: 'whole' | 'recovered';
}

export function readSegment(parts: SegmentReadParts): Promise<SegmentBytes> {
  return new Promise((resolve, reject) => new SegmentRead(parts, resolve, reject).start());
}

class SegmentRead {
  private readonly parts: SegmentReadParts;
  private readonly resolve: (bytes: SegmentBytes) => void;
  private readonly reject: (error: unknown) => void;
  /** The requested runs, by fragment. */
  private readonly whole = new Map<number, Buffer>();
  /** The range `from` … `until` of each fragment, which covers all runs. */
  private readonly columns = new Map<number, Buffer>();
  /** Every view of lent memory in `whole` and `columns`. They are returned at the end. */
  private readonly loans: Buffer[] = [];
  private readonly from: number;
  private readonly until: number;
  /** Columns in flight that are not known to be slow. */
  private readonly expected = new Set<number>();
  private candidates: number[] = [];
  private readonly failures: ReplicaFailure[] = [];
  /** The device of each read in flight. */
  private readonly waiting: Replica[] = [];
  /** Any k of `candidates` will do. */
  private isChoosing = false;
  private isByChoice = false;
  private others: Iterator<readonly FragmentLocation[], void, undefined> | undefined;
  private hedge: Deadline | undefined;
  private done = false;

  constructor(
    parts: SegmentReadParts,
    resolve: (bytes: SegmentBytes) => void,
    reject: (error: unknown) => void,
  ) {
    this.parts = parts;
    this.resolve = resolve;
    this.reject = reject;
    this.from = Math.min(...parts.runs.map(({ offset }) => offset));
    this.until = Math.max(...parts.runs.map(({ offset, length }) => offset + length));
  }

  start(): void {
    const { runs, owners, key } = this.parts;
    const wantedBytes = runs.reduce((sum, { length }) => sum + length, 0);
    const needsAll = wantedBytes > (key.code.k - 0.5) * (this.until - this.from);
    if (needsAll && owners.some(({ isRemote }) => isRemote)) {
      const order = readOrder(owners, 0, 'blob', { prefersLocal: true });
      // With a shared code, a device is the owner of several fragments.
      this.candidates = [...new Set([...order, ...owners])].flatMap((owner) =>
        [...owners.keys()].filter((index) => owners[index] === owner),
      );
      this.isChoosing = true;
      this.isByChoice = true;
      this.topUp();
      this.armHedge();
      return;
    }
    for (const run of runs) {
      const owner = owners[run.index];
      // A failing device is skipped while the others suffice.
      if (owner === undefined || isAbsent(owner)) this.isChoosing = true;
      else this.readRun(owner, run, (bytes) => this.whole.set(run.index, bytes));
    }
    if (this.isChoosing) this.degrade();
    else this.armHedge();
  }

  private armHedge(deferrals = 0): void {
    const { owners, wheel, hedgeFloorMs } = this.parts;
    const farthestMs = Math.max(...owners.map(({ distanceMs }) => distanceMs));
    const limitMs = Math.max(hedgeFloorMs, shortestLimitMs(owners, 'blob'));
    this.hedge = wheel.add(farthestMs + limitMs, () => {
      if (this.done) return;
      if (isQueued(this.waiting, { limitMs, deferrals })) return this.armHedge(deferrals + 1);
      for (const index of this.expected) owners[index]?.overtaken();
      this.expected.clear();
      this.isByChoice = false;
      if (!this.isChoosing) this.degrade();
      else this.topUp();
      // A handoff may hold the fragment of a silent owner.
      if (this.expected.size === 0 && owners.some(({ isSilent }) => isSilent)) this.searchOthers();
      this.armHedge();
    });
  }

  private readRun(replica: Replica, run: Run, take: (bytes: Buffer) => void): void {
    const { key } = this.parts;
    const { index, offset, length } = run;
    const covers = offset <= this.from && offset + length >= this.until;
    if (covers) this.expected.add(index);
    this.waiting.push(replica);
    replica
      .call('blob', 0, (device) => readPieces(device, fragmentKey(key, index), offset, length))
      .then((pieces) => {
        const bytes = joinPieces(pieces);
        if (bytes.length < length) throw truncated(key, run);
        return bytes;
      })
      .then(
        (bytes) => {
          this.left(replica, index);
          if (this.done) {
            giveBack(bytes);
            return;
          }
          this.loans.push(bytes);
          take(bytes);
          if (covers)
            this.columns.set(index, this.share(bytes, this.from - offset, this.until - offset));
          this.decide();
        },
        (error: unknown) => {
          this.left(replica, index);
          this.failures.push({ device: replica.device, error });
          if (!this.isChoosing) this.degrade();
          else this.topUp();
          this.decide();
        },
      );
  }

  private share(bytes: Buffer, start: number, end: number): Buffer {
    const part = shareLoan(bytes, start, end);
    this.loans.push(part);
    return part;
  }

  private left(replica: Replica, index: number): void {
    this.waiting.splice(this.waiting.indexOf(replica), 1);
    this.expected.delete(index);
  }

  private missing(): Run[] {
    return this.parts.runs.filter(({ index }) => !this.whole.has(index));
  }

  private decide(): void {
    if (this.done) return;
    const missing = this.missing();
    if (missing.length === 0) this.finish('whole');
    else if (this.columns.size >= this.parts.key.code.k) this.recover(missing);
    else if (this.isChoosing && this.waiting.length === 0) this.runOut();
  }

  private degrade(): void {
    if (this.done) return;
    this.isChoosing = true;
    const { owners, runs } = this.parts;
    const requested = runs.filter(
      ({ offset, length }) => offset <= this.from && offset + length >= this.until,
    );
    const others = [...owners.keys()].filter(
      (index) => !requested.some((run) => run.index === index),
    );
    const isHealthy = (index: number) => owners[index]?.suspect === false;
    this.candidates = [
      ...others.filter(isHealthy),
      ...others.filter((index) => !isHealthy(index)),
      // Fragments whose devices were skipped.
      ...requested.map(({ index }) => index).filter((index) => isAbsent(owners[index])),
    ];
    this.topUp();
    if (this.hedge === undefined) this.armHedge();
  }

  /** Requests columns until k have arrived or are expected. */
  private topUp(): void {
    const { k } = this.parts.key.code;
    while (!this.done && this.columns.size + this.expected.size < k) {
      const index = this.candidates.shift();
      const owner = index === undefined ? undefined : this.parts.owners[index];
      if (index === undefined || owner === undefined) return;
      this.readColumn(owner, index);
    }
  }

  private readColumn(replica: Replica, index: number): void {
    const run = { index, offset: this.from, length: this.until - this.from };
    this.readRun(replica, run, () => undefined);
  }

  /** The owners have too few fragments. Handoffs or previous owners may have more. */
  private runOut(): void {
    if (!this.searchOthers()) this.fail();
  }

  /** False when all devices have been queried. */
  private searchOthers(): boolean {
    this.others ??= this.parts.elsewhere();
    for (let next = this.others.next(); next.done !== true; next = this.others.next()) {
      const locations = next.value.filter(({ index }) => !this.columns.has(index));
      for (const { replica, index } of locations) this.readColumn(replica, index);
      if (locations.length > 0) return true;
    }
    return false;
  }

  private recover(missing: readonly Run[]): void {
    const { code } = this.parts.key;
    const present = new Map([...this.columns].map(([index, bytes]) => [index, [bytes]]));
    // A handoff may have returned the missing fragment itself.
    const absent = missing.map(({ index }) => index).filter((index) => !present.has(index));
    const recovered = coderOf(code).recover(
      present,
      absent,
      this.until - this.from,
      // These bytes go to a client, and no count or checksum shows that the kernel wrote them all.
      (bytes) => takeFragmentMemory(bytes).fill(0),
    );
    this.loans.push(...recovered);
    for (const { index, offset, length } of missing) {
      const bytes = this.columns.get(index) ?? recovered[absent.indexOf(index)];
      const start = offset - this.from;
      if (bytes !== undefined) this.whole.set(index, this.share(bytes, start, start + length));
    }
    const { owners } = this.parts;
    const isHealthy = this.failures.length === 0 && !absent.some((at) => isAbsent(owners[at]));
    this.finish(isHealthy && this.isByChoice ? 'whole' : 'recovered');
  }

  private finish(way: SegmentBytes['way']): void {
    this.done = true;
    this.hedge?.cancel();
    const pieces = this.parts.runs
      .flatMap(({ index }) => this.whole.get(index) ?? [])
      .map((piece) => shareLoan(piece));
    giveAllBack(this.loans);
    this.resolve({ pieces, way });
  }

  private fail(): void {
    this.done = true;
    this.hedge?.cancel();
    giveAllBack(this.loans);
    this.reject(verdictOf(this.parts.key, this.failures));
  }
}

const isAbsent = (owner: Replica | undefined): boolean =>
  owner !== undefined && (owner.isSuspended || owner.isSilent);

/** The blob is missing only if every device reports that. */
function verdictOf(key: CodedKey, failures: readonly ReplicaFailure[]): Failure {
  if (failures.every(({ error }) => isFailure(error, 'missing'))) return blobMissing(key);
  const facts = { id: key.id };
  const bad = failures.find(({ error }) => isFailure(error, 'corrupt'));
  const others = failures.filter(
    ({ error }) => !isFailure(error, 'corrupt') && !isFailure(error, 'missing'),
  );
  if (bad === undefined || others.length > 0) return quorumFailure('blob', failures);
  const message = 'The blob has too few intact fragments. Check the devices with `pileus status`';
  return new Failure('corrupt', 'blob-corrupt', message, { facts, cause: bad.error });
}

function truncated({ id }: CodedKey, { index }: Run): Failure {
  const message = 'A fragment of the blob is truncated. Check the devices with `pileus status`';
  return new Failure('corrupt', 'blob-corrupt', message, { facts: { id, index } });
}
