/**
 * Purges tombstones.
 *
 * 1. A pass queues each tombstone that is older than `tombstoneAgeMs`, on all primaries and on no
 *    other device.
 * 2. It waits in a scratch file for `tombstoneSettleMs` of running time, which outlasts read
 *    repairs in flight.
 * 3. Every device is fenced against older writes of unknown rows.
 * 4. If the devices still agree on the tombstone, the primaries forget exactly that version.
 */
import { assert, type Clock, compareUtf8, isFailure, type Logger } from '#common';
import {
  confirmedPurgeFenceScope,
  epochOf,
  inEpoch,
  type PartitionName,
  type PurgedRow,
  purgedRowsMax,
  purgeFenceScope,
  type Row,
  sameVersion,
} from '#wire';
import type { DeviceClient } from '../device-client.ts';
import type { Layout } from '../layout.ts';
import type { RepairCounters } from '../repair-counters.ts';
import { type HeldPartition, listPartitionKeys, nameKey } from './partition-keys.ts';
import { compareReplicas, pageRows, type RootsPage } from './roots.ts';
import type { Scratch } from './scratch.ts';

export interface TombstoneParts {
  readonly layout: Layout;
  readonly clock: Clock;
  readonly log: Logger;
  readonly tally: RepairCounters;
  readonly scratch: Scratch;
  readonly rest: () => Promise<void>;
  readonly settings: {
    readonly tombstoneAgeMs: number;
    readonly tombstoneSettleMs: number;
    readonly reclaimCandidatesMax: number;
  };
}

/** Tombstones of one partition key, in order: one line of a file. */
interface Group {
  readonly name: PartitionName;
  readonly rows: readonly Pick<Row, 'sort' | 'version'>[];
}

/** Groups whose rows are read at once, where digests differ. */
const groupsAtOnce = 8;

export class Tombstones {
  /** When the oldest tombstone that was too young becomes old enough to purge. */
  ripeUs = Number.POSITIVE_INFINITY;
  private readonly parts: TombstoneParts;
  private lines: string[] = [];
  private count = 0;

  constructor(parts: TombstoneParts) {
    this.parts = parts;
  }

  get isFull(): boolean {
    return this.count >= this.parts.settings.reclaimCandidatesMax;
  }

  async note({ position: name, tombstones, unchecked }: RootsPage): Promise<void> {
    const { clock, settings } = this.parts;
    assert(
      tombstones.every(({ deleted }) => deleted),
      'no live row is queued for a purge',
    );
    const newestUs = clock.earliestUs() - settings.tombstoneAgeMs * 1000;
    const old = { name, rows: tombstones.filter(({ version }) => version.timeUs <= newestUs) };
    for (const { version } of tombstones)
      if (version.timeUs > newestUs)
        this.ripeUs = Math.min(this.ripeUs, version.timeUs + settings.tombstoneAgeMs * 1000);
    const { rows } = unchecked ? await agreedRows(unchecked, old) : old;
    if (rows.length > 0) this.lines.push(encodeGroup({ name, rows }));
    this.count += rows.length;
  }

  async spill(): Promise<void> {
    const { scratch } = this.parts;
    const { lines, count } = this;
    const file = await scratch.write((add) => add(lines));
    if (file) scratch.state.tombstones.push({ file, count, seenMs: scratch.runningMs() });
    this.lines = [];
    this.count = 0;
  }

  /** Purges the oldest file of the queue. Returns false if none has settled. */
  async purgeOldest(): Promise<boolean> {
    const { scratch, settings, rest } = this.parts;
    const [oldest] = scratch.state.tombstones;
    if (!oldest || scratch.runningMs() - oldest.seenMs < settings.tombstoneSettleMs) return false;
    for await (const lines of scratch.read(oldest.file)) {
      if (!(await this.tryPurge(lines.map(decodeGroup)))) break;
      await rest();
    }
    scratch.state.tombstones.shift();
    return true;
  }

  /** A failing device must not block the pass. The next pass finds these tombstones again. */
  private async tryPurge(groups: readonly Group[]): Promise<boolean> {
    let what = 'the fence';
    try {
      const fencedUs = await this.fenceAll(groups);
      what = 'a request';
      await this.forget(await this.stillAgreed(groups), fencedUs);
      return true;
    } catch (err) {
      if (!isFailure(err) || err.kind === 'unreachable' || err.kind === 'closed') throw err;
      this.parts.log.warn({ err }, `tombstones not purged: a device rejected ${what}`);
      return false;
    }
  }

  /** Handoffs are fenced too, or one could accept a late write and copy it to the primaries. */
  private async fenceAll(groups: readonly Group[]): Promise<number> {
    const times = groups.flatMap(({ rows }) => rows.map(({ version }) => version.timeUs));
    const fence = { scope: purgeFenceScope, epoch: Math.max(...times) };
    const { peers } = this.parts.layout;
    await Promise.all(peers.map((peer) => peer.call((service) => service.raiseFence(fence))));
    // From here on, a device with a lower fence has been rolled back (`../copy/purged-rows.ts`).
    const confirmed = { ...fence, scope: confirmedPurgeFenceScope };
    await Promise.all(peers.map((peer) => peer.call((service) => service.raiseFence(confirmed))));
    return fence.epoch;
  }

  /**
   * Invariant: a tombstone is purged only when every primary has it, and no other device has the
   * row. With equal digests all primaries have it or none has, and `forget` ignores other versions.
   */
  private async stillAgreed(groups: readonly Group[]): Promise<Group[]> {
    const byName = Map.groupBy(groups, ({ name }) => nameKey(name));
    const hashes = groups.map(({ name }) => name.hash);
    const range = { from: Math.min(...hashes), until: Math.max(...hashes) + 1 };
    const agreed: Group[] = [];
    const differing: { readonly held: HeldPartition; readonly group: Group }[] = [];
    for await (const batch of listPartitionKeys(this.parts.layout, range))
      for (const held of batch)
        for (const group of byName.get(nameKey(held.name)) ?? [])
          if (held.agreed) agreed.push(group);
          else differing.push({ held, group });
    for (let at = 0; at < differing.length; at += groupsAtOnce) {
      const some = differing.slice(at, at + groupsAtOnce);
      agreed.push(...(await Promise.all(some.map(({ held, group }) => agreedRows(held, group)))));
    }
    return agreed;
  }

  private async forget(groups: readonly Group[], fencedUs: number): Promise<void> {
    const { layout, tally } = this.parts;
    const copies = groups.flatMap(({ name, rows }) => {
      // Invariant: the fence takes a tombstone's place, or a late write would revive the row.
      const isFenced = rows.every(({ version }) => version.timeUs <= fencedUs);
      assert(isFenced, 'a purged tombstone is behind the fence of every device');
      const forgotten = rows.map(({ sort, version }) => ({ key: { ...name, sort }, version }));
      return layout.peersOf(layout.primariesOfHash(name.hash)).map((peer) => ({ peer, forgotten }));
    });
    const counts = await Promise.all(
      [...Map.groupBy(copies, ({ peer }) => peer)].map(([peer, own]) =>
        purgeOn(
          peer,
          own.flatMap(({ forgotten }) => forgotten),
        ),
      ),
    );
    if (copies.length === 0) return;
    const replicas = copies.length / groups.length;
    tally.forgottenRows += Math.round(counts.reduce((sum, count) => sum + count) / replicas);
  }
}

async function purgeOn(peer: DeviceClient, rows: readonly PurgedRow[]): Promise<number> {
  let count = 0;
  for (let at = 0; at < rows.length; at += purgedRowsMax)
    count += (await peer.survey({ what: 'forget', rows: rows.slice(at, at + purgedRowsMax) }))
      .records;
  return count;
}

async function agreedRows(held: HeldPartition, group: Group): Promise<Group> {
  const pages = await Promise.all(held.holders.map((peer) => readRows(peer, group)));
  const { tombstones } = compareReplicas(held, pages);
  const versions = new Map(tombstones.map(({ sort, version }) => [sort, version]));
  const rows = group.rows.filter(({ sort, version }) => sameVersion(versions.get(sort), version));
  return { name: group.name, rows };
}

/** Reads at least the group's rows: in one scan if dense, and skipping the gaps if sparse. */
async function readRows(peer: DeviceClient, { name, rows }: Group): Promise<Row[]> {
  const found: Row[] = [];
  for (let remaining = rows; remaining[0] !== undefined;) {
    const limit = Math.min(pageRows, 2 * remaining.length);
    const { table, partition, hash } = name;
    const scan = { table, partition, hash, from: remaining[0].sort, inclusive: true, limit };
    const page = await peer.call((service) => service.scanRows(scan));
    found.push(...page.rows);
    const last = page.more ? page.rows.at(-1) : undefined;
    remaining = last ? remaining.filter(({ sort }) => compareUtf8(sort, last.sort) > 0) : [];
  }
  return found;
}

function encodeGroup({ name, rows }: Group): string {
  const fields = rows.map(({ sort, version }) =>
    [encodeURIComponent(sort), version.timeUs, version.coordinator, epochOf(version)].join(),
  );
  return [name.hash, name.table, encodeURIComponent(name.partition), ...fields].join(' ');
}

function decodeGroup(line: string): Group {
  const [hash, table = '', partition = '', ...fields] = line.split(' ');
  const rows = fields.map((field) => {
    const [sort = '', timeUs, coordinator, epoch] = field.split(',');
    const version = { timeUs: Number(timeUs), coordinator: Number(coordinator) };
    return { sort: decodeURIComponent(sort), version: inEpoch(version, Number(epoch)) };
  });
  return { name: { table, partition: decodeURIComponent(partition), hash: Number(hash) }, rows };
}
