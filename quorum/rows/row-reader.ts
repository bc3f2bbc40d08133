/**
 * Linearizable row reads (Attiya, Bar-Noy, Dolev, "Sharing Memory Robustly", 1995).
 *
 * 1. Query a majority, one of them for the body. Replace slow and failed replicas with others.
 * 2. If the newest version is on a majority, return it.
 * 3. Otherwise query the remaining primaries, which a write in flight has usually reached by then.
 * 4. If it is still on a minority, write it back unchanged until a majority holds it, or a later
 *    read could return an older value. If full devices prevent that, return the version that a
 *    majority agrees on. Without one, write back from their reserve.
 * 5. A rejection means that something newer exists, so start over. If that persists, as after a
 *    proposer died, settle the row with a Paxos round.
 *
 * Stale and corrupt replicas are repaired in the background.
 */
import { giveBack, isFailure } from '#common';
import { type Row, type RowKey, sameVersion } from '#wire';
import type { Core } from '../core.ts';
import { gather, readOrder, sendHedged, shortestLimitMs } from '../gather.ts';
import { Quorum, quorumFailure, type ReplicaAnswer, type ReplicaFailure } from '../quorum.ts';
import type { Replica, ReplicaSet } from '../replica.ts';
import { copyOf, newestOf, payloadBytes, withReserve } from './row-key.ts';
import { checkNotRefilling, type RowRegister } from './row-register.ts';
import type { RowRepair } from './row-repair.ts';

interface Seen {
  readonly newest: Row | undefined;
  readonly answers: readonly ReplicaAnswer<Row | undefined>[];
  readonly failures: readonly ReplicaFailure[];
  readonly holders: number;
}

interface WriteBack {
  readonly seen: Seen;
  readonly primaries: readonly Replica[];
  readonly frees: boolean;
}

export class RowReader {
  private readonly core: Core;
  private readonly register: RowRegister;
  private readonly repair: RowRepair;

  constructor(core: Core, register: RowRegister, repair: RowRepair) {
    this.core = core;
    this.register = register;
    this.repair = repair;
  }

  /** Returns the newest row or tombstone, once a majority holds it. */
  async read(key: RowKey, body: boolean): Promise<Row | undefined> {
    const primaries = this.core.primariesOf(key.hash);
    for (let attempt = 0; attempt < this.core.settings.readAttemptsMax; attempt++) {
      if (attempt > 0) await this.core.backOff(attempt);
      const row = await this.attempt(key, body, primaries);
      if (row !== 'again') return row;
    }
    return this.register.settle(key);
  }

  private async attempt(
    key: RowKey,
    body: boolean,
    primaries: ReplicaSet,
  ): Promise<Row | undefined | 'again'> {
    const quorum = new Quorum<Row | undefined>(primaries.length);
    const { majority } = quorum.thresholds;
    const first = await sendHedged<Row | undefined>({
      wheel: this.core.wheel,
      kind: 'row',
      candidates: readOrder(primaries, spreadOf(key.sort), 'row', { prefersLocal: true }),
      needed: majority,
      send: (replica, whole) => readFrom(replica, key, body && whole),
      late: body ? giveBackBody : undefined,
    });
    if (!first.enough) {
      const corrupt = first.failures.filter(({ error }) => isFailure(error, 'corrupt'));
      // Without an intact replica, a retry cannot succeed.
      const isLost = corrupt.length === primaries.length;
      throw isLost ? corrupt[0]?.error : quorumFailure('read', first.failures);
    }
    let seen = tally(first.answers, first.failures);
    if (seen.holders < majority && first.unused.length > 0)
      seen = await this.widen(key, seen, first.unused);
    this.repairLater(key, seen);
    // Makes a subsequent write newer, however far behind this process's clock is.
    if (seen.newest !== undefined) this.core.versions.observe(key, seen.newest.version);
    if (seen.holders >= majority) return this.complete(key, body, seen);
    return this.writeBack(key, body, { seen, primaries, frees: false });
  }

  private async widen(key: RowKey, seen: Seen, unasked: readonly Replica[]): Promise<Seen> {
    const more = await sendHedged<Row | undefined>({
      wheel: this.core.wheel,
      kind: 'row',
      candidates: unasked,
      needed: unasked.length,
      send: (replica) => readFrom(replica, key, false),
      // A hung replica must not delay what a write-back to the others can settle.
      patienceMs: shortestLimitMs(unasked, 'row'),
    });
    return tally(seen.answers.concat(more.answers), seen.failures.concat(more.failures));
  }

  /** Fetches the body, if it was requested from a replica that had an older row. */
  private async complete(
    key: RowKey,
    body: boolean,
    seen: Seen,
  ): Promise<Row | undefined | 'again'> {
    const { newest } = seen;
    if (newest === undefined || !body || newest.bodyLength === 0) return newest;
    return (await this.fetchBody(key, seen)) ?? 'again';
  }

  private async fetchBody(key: RowKey, seen: Seen): Promise<Row | undefined> {
    const holders = seen.answers.filter(({ value }) =>
      sameVersion(value?.version, seen.newest?.version),
    );
    const whole = holders.find(({ value }) => isWhole(value));
    if (whole !== undefined) return whole.value;
    const fetched = await sendHedged<Row | undefined>({
      wheel: this.core.wheel,
      kind: 'row',
      candidates: holders.map(({ device }) => this.core.replica(device)),
      needed: 1,
      send: (replica) => readFrom(replica, key, true),
    });
    const row = fetched.answers[0]?.value;
    // If the row was overwritten meanwhile, the newer row is not known to be on a majority.
    return sameVersion(row?.version, seen.newest?.version) ? row : undefined;
  }

  private async writeBack(
    key: RowKey,
    body: boolean,
    { seen, primaries, frees }: WriteBack,
  ): Promise<Row | undefined | 'again'> {
    const row = await this.fetchBody(key, seen);
    if (row === undefined) return 'again';
    const write = withReserve({ ...copyOf(key, row, row.version), copied: true }, frees);
    const quorum = new Quorum<void>(primaries.length);
    const behind: Replica[] = [];
    for (const replica of primaries) {
      const answer = seen.answers.find(({ device }) => device === replica.device);
      if (sameVersion(answer?.value?.version, row.version)) quorum.yes(replica.device, undefined);
      else behind.push(replica);
    }
    const verdict = await gather({
      quorum,
      replicas: behind,
      send: async (replica) => {
        const reply = await replica.call('row', payloadBytes(write), (device) =>
          device.acceptRow(write),
        );
        // Such a device takes a copy regardless of what it has promised.
        checkNotRefilling(reply);
        if (reply.outcome === 'superseded') quorum.no(reply.by);
        else quorum.yes(replica.device, undefined);
      },
      sort: () => undefined,
    });
    this.core.counters.repairs.inc({ what: 'row-written-back', outcome: verdict });
    if (verdict === 'enough') return row;
    if (verdict !== 'indeterminate') return 'again';
    const agreed = agreedOf(seen, quorum.thresholds.majority);
    if (agreed !== undefined) return this.complete(key, body, agreed);
    if (quorum.fullDevices > 0 && !frees)
      return this.writeBack(key, body, { seen, primaries, frees: true });
    throw quorumFailure('read', quorum.failures.concat(seen.failures));
  }

  private repairLater(key: RowKey, seen: Seen): void {
    for (const { device, error } of seen.failures)
      if (isFailure(error, 'corrupt')) this.repair.later(key, device);
    if (seen.holders === seen.answers.length) return;
    for (const { device, value } of seen.answers)
      if (!sameVersion(value?.version, seen.newest?.version)) this.repair.later(key, device);
  }
}

function readFrom(replica: Replica, key: RowKey, body: boolean): Promise<Row | undefined> {
  return replica.call('row', 0, (device) => device.readRow(key, body ? withBody : withoutBody));
}

function giveBackBody(row: Row | undefined): void {
  if (row?.body !== undefined) giveBack(row.body);
}

const withBody = { body: true } as const;
const withoutBody = { body: false } as const;

function tally(
  answers: readonly ReplicaAnswer<Row | undefined>[],
  failures: readonly ReplicaFailure[],
): Seen {
  const newest = newestOf(answers.map(({ value }) => value));
  let holders = 0;
  let best = newest;
  for (const { value } of answers) {
    if (!sameVersion(value?.version, newest?.version)) continue;
    holders += 1;
    if (isWhole(value)) best = value;
  }
  return { newest: best, answers, failures, holders };
}

/**
 * The version that a majority agrees on, when full devices reject the write-back of a newer
 * version. Had that version been acknowledged or read before this read, a member of this majority
 * would have it.
 */
function agreedOf(seen: Seen, majority: number): Seen | undefined {
  for (const { value } of seen.answers) {
    const same = seen.answers.filter((other) => sameVersion(other.value?.version, value?.version));
    if (same.length >= majority) return tally(same, seen.failures);
  }
  return undefined;
}

function isWhole(row: Row | undefined): boolean {
  return row !== undefined && (row.bodyLength === 0 || row.body !== undefined);
}

/** Spreads a partition key's rows over its replicas, each row always to the same replica. */
function spreadOf(sort: string): number {
  let mixed = sort.length;
  for (let at = Math.max(0, sort.length - 6); at < sort.length; at++)
    mixed = (mixed * 31 + sort.charCodeAt(at)) % 65_521;
  return mixed;
}
