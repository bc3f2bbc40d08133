/** The witness record in its shared row, with this member's copy of it. */
import { isDeepStrictEqual } from 'node:util';
import { Value } from 'typebox/value';
import { type Clock, type Logger, type Random, randomHex } from '#common';
import { retryUnknownOutcome } from '#objects/for-replicator';
import type { Rows } from '#quorum';
import { ControlRecords } from '#quorum/control-records';
import { regionUnreachable } from '../link/connection.ts';
import type { Region } from '../region-interfaces.ts';
import type { RegionStore } from '../region-store.ts';
import {
  emptyRecord,
  hear,
  type Pair,
  pairKey,
  pairOf,
  Testimony,
  testimonyOf,
  WitnessRecord,
  withNextPosition,
  withPair,
} from './witness-record.ts';

export interface WitnessParts {
  readonly tables: Rows;
  readonly store: RegionStore;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

type Peer = Pick<Region, 'id' | 'name'>;
type Change = (record: WitnessRecord) => WitnessRecord;

const recordId = 'witness';
/** Without its pair, a late testimony of a removed region would look like a rollback. */
const endedPairUs = 86_400e6;

export class Witness {
  /** At most about a second older than the row. */
  record = emptyRecord;
  private readonly parts: WitnessParts;
  private readonly records: ControlRecords<typeof WitnessRecord>;
  private readonly run: string;
  private readonly listeners: (() => void)[] = [];
  private waiting: { readonly changes: Change[]; readonly stored: Promise<void> } | undefined;
  private writing: Promise<unknown> = Promise.resolve();

  constructor(parts: WitnessParts) {
    this.parts = parts;
    this.records = new ControlRecords(parts.tables, 'region', WitnessRecord);
    this.run = randomHex(parts.random, 8);
  }

  /** The peers that have not finished refilling this region. */
  get awaited(): Peer[] {
    return this.parts.store.peers.filter((peer) => this.pairWith(peer).stage === 'awaiting');
  }

  pairWith(peer: Peer): Pair {
    return pairOf(this.record, this.keyOf(peer));
  }

  /** Changes whenever the epoch of this region or of the peer does. */
  epochsWith(peer: Peer): string {
    return `${this.record.epoch} ${this.pairWith(peer).peer.epoch}`;
  }

  testimonyFor(peer: Peer): Testimony {
    return testimonyOf(this.record, this.keyOf(peer));
  }

  /** False while the two directories disagree about an ID, as after a rollback past a rejoin. */
  isAddressed(from: Peer, testimony: unknown): testimony is Testimony {
    const key = pairKey(from.id, this.parts.store.self.id);
    return Value.Check(Testimony, testimony) && testimony.pair === key;
  }

  /** `listener` runs when the record has changed. */
  follow(listener: () => void): void {
    this.listeners.push(listener);
  }

  async refresh(): Promise<void> {
    this.adopt((await this.records.find(recordId)) ?? emptyRecord);
  }

  /** For heartbeats, which wait for the disk only if an epoch may have changed. */
  async check(from: Peer, testimony: unknown): Promise<void> {
    const change = this.hearing(from, testimony);
    const [key, next] = [this.keyOf(from), change(this.record)];
    if (isDeepStrictEqual(next, this.record)) return;
    const stored = this.commit(change);
    if (`${next.epoch} ${pairOf(next, key).peer.epoch}` !== this.epochsWith(from)) return stored;
    void stored.catch((err: unknown) =>
      this.parts.log.debug({ err }, "cannot store a region's position; the next heartbeat retries"),
    );
  }

  /** Stores the peer's position, and a new position of this region. */
  async advance(from: Peer, testimony: unknown): Promise<void> {
    const [key, change] = [this.keyOf(from), this.hearing(from, testimony)];
    const next = { run: this.run, nowUs: this.parts.clock.nowUs() };
    await this.commit((record) => withNextPosition(change(record), key, next));
  }

  update(peer: Peer, change: (pair: Pair, epoch: string) => Partial<Pair>): Promise<void> {
    const key = this.keyOf(peer);
    return this.commit((record) => withPair(record, key, (pair) => change(pair, record.epoch)));
  }

  private keyOf({ id }: Peer): string {
    return pairKey(this.parts.store.self.id, id);
  }

  private hearing(from: Peer, testimony: unknown): Change {
    const { store, clock, random } = this.parts;
    if (!this.isAddressed(from, testimony))
      throw regionUnreachable(from.name, 'its list of regions differs');
    const nowUs = clock.nowUs();
    const hearing = {
      key: this.keyOf(from),
      keys: store.peers.map((peer) => this.keyOf(peer)),
      nowUs,
      // A snapshot with memory may repeat the random numbers.
      newEpoch: `${randomHex(random, 6)}${Math.floor(nowUs).toString(36)}`,
    };
    return (record) => hear(record, testimony, hearing);
  }

  /** Group commit: the changes that arrive during one write share the next write. */
  private commit(change: Change): Promise<void> {
    if (this.waiting === undefined) {
      const changes: Change[] = [];
      const stored = this.writing.then(() => {
        this.waiting = undefined;
        return this.write(changes);
      });
      this.waiting = { changes, stored };
      this.writing = Promise.allSettled([stored]);
    }
    this.waiting.changes.push(change);
    return this.waiting.stored;
  }

  private async write(changes: readonly Change[]): Promise<void> {
    const { store, log } = this.parts;
    let after = emptyRecord;
    let isRolledBack = false;
    const apply = (present = emptyRecord) => {
      const next = this.withoutRemoved(changes.reduce((record, change) => change(record), present));
      // A retry may find the new epoch already stored.
      isRolledBack ||= next.epoch !== present.epoch;
      after = isDeepStrictEqual(next, present) ? present : { ...next, revision: next.revision + 1 };
      return after === present ? undefined : after;
    };
    // All members write this row. A change that is applied twice only skips a position.
    await retryUnknownOutcome(() => this.records.update(recordId, apply));
    this.adopt(after);
    if (!isRolledBack) return;
    log.warn('this region was rolled back to an earlier state; its peers will refill it');
    // The rollback may have undone the use of a token.
    await store.update(() => ({ invitations: [] }));
  }

  private withoutRemoved(record: WitnessRecord): WitnessRecord {
    const { directory, self } = this.parts.store;
    const isEnded = (key: string) =>
      directory.removed.some(({ id }) => key === pairKey(self.id, id) || key.startsWith(`${id} `));
    const keptSinceUs = this.parts.clock.earliestUs() - endedPairUs;
    const pairs = Object.entries(record.pairs).filter(
      ([key, { advancedAtUs }]) => advancedAtUs > keptSinceUs || !isEnded(key),
    );
    return { ...record, pairs: Object.fromEntries(pairs) };
  }

  private adopt(record: WitnessRecord): void {
    if (record.revision <= this.record.revision) return;
    this.record = record;
    for (const listener of this.listeners) listener();
  }
}
