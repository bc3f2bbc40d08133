/** The cluster's guarantees, checked on each device after recovery. */

import { isFailure, type VirtualClock } from '#common';
import { codeOfId, fragmentOf, isFragmentId, KeyHasher, placesOf } from '#quorum';
import type { RingView } from '#ring';
import { type BlobKey, blobReadBytesMax, type DeviceService } from '#wire';
import { fetchDigests } from '../../../replicator/devices/compare/fetch-digests.ts';
import { type ApiNode, salt } from './api-node.ts';
import { FragmentChecks, type StoredFragment } from './fragment-checks.ts';
import type { Machine } from './machine.ts';
import { Bodies, type Body, bytesOfBody, type Register } from './registers.ts';
import type { SimIntervals } from './timing-profiles.ts';
import { Verdicts } from './verdicts.ts';

export interface CheckParts {
  readonly time: VirtualClock;
  /** The current ring. */
  readonly ring: RingView;
  readonly machines: ReadonlyMap<number, Machine>;
  readonly registers: readonly Register[];
  readonly bodies: Bodies;
  readonly front: ApiNode;
  readonly paces: SimIntervals;
  readonly report: (violation: string) => void;
}

/** The number of repair passes within which replicas must converge. */
const passesMax = 12;

export class Checks {
  private readonly parts: CheckParts;
  private readonly hasher = new KeyHasher(salt);
  private readonly fragments: FragmentChecks;
  private readonly orphanMsMax: number;
  /** When each unreferenced blob was first seen. */
  private orphans = new Map<string, number>();
  reclaimed = 0;
  readonly verdicts = new Verdicts();

  constructor(parts: CheckParts) {
    this.parts = parts;
    this.fragments = new FragmentChecks(parts);
    const { orphanGraceMs, reclaimEveryMs } = parts.paces;
    // Allows for two grace periods, three passes, and the time that devices are down.
    this.orphanMsMax = 6 * (orphanGraceMs + 4 * reclaimEveryMs);
  }

  async all(): Promise<void> {
    try {
      await this.look();
    } catch (error) {
      if (!isFailure(error)) throw error;
      this.parts.report(`does not answer although nothing is wrong: ${error.message}`);
    }
  }

  private async look(): Promise<void> {
    if (!(await this.converge())) return;
    await this.settleRegisters();
    await this.checkListings();
    await this.checkCopies();
    await this.checkOrphans();
    const referred = new Set(this.parts.registers.flatMap((one) => Bodies.idsIn(one.settled)));
    for (const one of this.parts.front.replicator.status().irreparable)
      if (one.what === 'row' || referred.has(one.name.slice(0, 38)))
        this.parts.report(`irreparable: ${one.what} ${one.name} on ${one.device}: ${one.reason}`);
  }

  private async converge(): Promise<boolean> {
    const { front, report, time } = this.parts;
    let differing: string[] = [];
    for (let pass = 0; pass < passesMax; pass++) {
      await front.pass((replicator) => replicator.runOnce());
      // Lets late messages and read repair arrive.
      await time.sleep(60_000);
      // A store refuses the reads below until its refill has ended.
      differing = await this.refilling();
      if (differing.length > 0) continue;
      differing = [...(await this.differing()), ...(await this.strangers())];
      const fragments = await this.heldFragments();
      differing.push(...this.fragments.amiss(fragments, await this.referred()));
      if (differing.length === 0) return true;
    }
    report(`does not converge: ${differing.slice(0, 5).join(', ')}`);
    return false;
  }

  private store(machine: Machine) {
    if (machine.store === undefined) throw new Error(`${machine.name} is off`);
    return machine.store;
  }

  private ownersOf(hash: number): Machine[] {
    const { ring, machines } = this.parts;
    return ring.primaries(ring.partitionOf(hash)).flatMap(({ id }) => machines.get(id) ?? []);
  }

  private async refilling(): Promise<string[]> {
    for (const machine of this.parts.machines.values())
      if ((await this.store(machine).status()).refilling === true)
        return [`${machine.name} is being refilled`];
    return [];
  }

  private async differing(): Promise<string[]> {
    const { ring, machines } = this.parts;
    const { partitionCount: count } = ring;
    const digests = new Map<number, Buffer>();
    for (const [id, machine] of machines) {
      const status = await this.store(machine).status();
      const bad = status.quarantined > 0 ? await this.badRecords(machine) : [];
      if (bad.length > 0) return [`${machine.name} holds bad records: ${bad.join(', ')}`];
      digests.set(id, await fetchDigests(this.store(machine), ring, { first: 0, count }));
    }
    const wrong: string[] = [];
    for (let at = 0; at < count; at++) {
      const held = ring
        .primaries(at)
        .map(({ id }) => digests.get(id)?.toString('hex', at * 16, (at + 1) * 16));
      if (new Set(held).size > 1) wrong.push(`partition ${at}: ${await this.inside(at)}`);
    }
    return wrong;
  }

  /** A failed erasure-coded write may have too few fragments to repair, and awaits collection. */
  private async badRecords(machine: Machine): Promise<string[]> {
    const query = { what: 'quarantined', limit: 1000 } as const;
    const { quarantined } = await this.store(machine).survey(query);
    const referred = await this.referred();
    return quarantined.flatMap(({ row, blob }) => {
      if (row !== undefined) return `${row.partition}/${row.sort}`;
      const isOrphan = isFragmentId(blob.id) && !referred.has(fragmentOf(blob.id).blobId);
      return isOrphan ? [] : blob.id;
    });
  }

  /** The blobs that rows reference, according to quorum reads. */
  private async referred(): Promise<Set<string>> {
    const { registers, front } = this.parts;
    const ids = new Set<string>();
    for (const { ref } of registers) {
      const row = await front.cluster.tables.get(ref);
      for (const id of Bodies.idsIn(row?.meta.toString())) ids.add(id);
    }
    return ids;
  }

  /** Describes how the primaries of a partition differ. */
  private async inside(partition: number): Promise<string> {
    const { ring, machines, registers } = this.parts;
    const told = new Map<string, string[]>();
    const note = (what: string, machine: Machine) =>
      told.set(what, [...(told.get(what) ?? []), machine.name]);
    const owners = ring.primaries(partition).flatMap(({ id }) => machines.get(id) ?? []);
    for (const machine of owners) {
      const store = this.store(machine);
      for (const { ref } of registers) {
        const hash = this.hasher.ofPartition('object', ref.partition);
        if (ring.partitionOf(hash) !== partition) continue;
        const row = await store.readRow({ ...ref, hash }, { body: false });
        const version = row === undefined ? 'nothing' : `${row.version.timeUs} ${row.deleted}`;
        note(`${ref.partition}/${ref.sort} ${version}`, machine);
      }
      for (const { id, hash, length } of await store.listBlobs({ limit: 10_000 }))
        if (ring.partitionOf(hash) === partition) note(`blob ${id} ${length}`, machine);
    }
    const differing = [...told].filter(([, on]) => on.length < owners.length);
    return differing.map(([what, on]) => `${what} on ${on.join(' ')}`).join(', ');
  }

  private async heldFragments(): Promise<StoredFragment[]> {
    const held: StoredFragment[] = [];
    for (const machine of this.parts.machines.values())
      for (const { id, hash } of await this.store(machine).listBlobs({ limit: 10_000 }))
        if (isFragmentId(id)) held.push({ id, hash, machine });
    return held;
  }

  /** Rows and replicas on devices that are not their primaries. */
  private async strangers(): Promise<string[]> {
    const wrong: string[] = [];
    for (const machine of this.parts.machines.values()) {
      const store = this.store(machine);
      // It serves no reads, and `differing` names it.
      if ((await store.status()).refilling === true) continue;
      const everything = { what: 'partitions', from: 0, until: 2 ** 32, limit: 1000 } as const;
      const { partitions } = await store.survey(everything);
      const copies = (await store.listBlobs({ limit: 10_000 })).filter(
        ({ id }) => !isFragmentId(id),
      );
      for (const one of [...partitions, ...copies])
        if (!this.ownersOf(one.hash).includes(machine))
          wrong.push(`${machine.name} keeps ${await this.kept(machine, one)}`);
    }
    return wrong;
  }

  private async kept(
    machine: Machine,
    one: { readonly id: string } | { readonly partition: string; readonly hash: number },
  ): Promise<string> {
    if ('id' in one) return `blob ${one.id}`;
    const told: string[] = [];
    for (const { ref } of this.parts.registers) {
      if (ref.partition !== one.partition) continue;
      const key = { ...ref, hash: one.hash };
      const row = await this.store(machine).readRow(key, { body: false });
      if (row === undefined) continue;
      const versions = this.ownersOf(one.hash).map(async (owner) => {
        const theirs = await this.store(owner).readRow(key, { body: false });
        return `${owner.name} ${theirs?.version.timeUs}`;
      });
      told.push(`${ref.sort} ${row.version.timeUs} (${(await Promise.all(versions)).join(' ')})`);
    }
    return `${one.partition}: ${told.join(', ')}`;
  }

  private async settleRegisters(): Promise<void> {
    const { registers, front, time, report } = this.parts;
    for (const register of registers) {
      const row = await front.cluster.tables.get(register.ref);
      const violation = register.settle(time.monotonicMs(), row?.meta.toString(), this.verdicts);
      if (violation !== undefined) report(`not linearizable: ${violation}`);
    }
  }

  private async checkListings(): Promise<void> {
    const { registers, front, report } = this.parts;
    for (const partition of new Set(registers.map((one) => one.partition))) {
      const request = { table: 'object', partition, limit: 1000 };
      const { entries } = await front.cluster.tables.list(request);
      const listed = entries.map(({ row }) => `${row?.sort} ${row?.meta}`);
      const present = registers
        .filter((one) => one.partition === partition && one.settled !== undefined)
        .map((one) => `${one.sort} ${one.settled}`);
      if (listed.join() !== present.sort().join())
        report(`${partition} lists ${listed.join()}, and has ${present.join()}`);
    }
  }

  /** Each primary must have every row and blob by itself. */
  private async checkCopies(): Promise<void> {
    const { registers, bodies, report } = this.parts;
    for (const register of registers) {
      const hash = this.hasher.ofPartition('object', register.partition);
      for (const machine of this.ownersOf(hash)) {
        const key = { ...register.ref, hash };
        const row = await this.store(machine).readRow(key, { body: false });
        const found = row === undefined || row.deleted ? undefined : row.meta.toString();
        if (found !== register.settled)
          report(`${register.name} on ${machine.name} is ${found}, not ${register.settled}`);
      }
      for (const id of Bodies.idsIn(register.settled))
        for (const wrong of await this.wrongIn(id, bodies.get(id)))
          report(`blob ${id} of ${register.name}: ${wrong}`);
    }
  }

  private async wrongIn(id: string, body: Body): Promise<string[]> {
    // The ID's suffix names the erasure code, and does not affect placement.
    const key = { id, hash: this.hasher.ofBlob(id.slice(0, 32)) };
    if (codeOfId(id) !== undefined) return await this.fragments.wrongIn(id, key.hash, body);
    const [{ hash }] = this.parts.ring.classes === undefined ? [key] : placesOf(key);
    const wrong: string[] = [];
    for (const machine of this.ownersOf(hash)) {
      const bytes = await readAll(this.store(machine), { id, hash }, body.length);
      if (bytes === undefined) wrong.push(`it is not on ${machine.name}`);
      else if (!bytes.equals(bytesOfBody(body))) wrong.push(`it is wrong on ${machine.name}`);
    }
    return wrong;
  }

  /** A late row may reference an orphan between two checks, which restarts its age. */
  noteRow(meta: Buffer): void {
    for (const id of Bodies.idsIn(meta.toString())) this.orphans.delete(id);
  }

  private async checkOrphans(): Promise<void> {
    const { registers, machines, time, report } = this.parts;
    const referred = new Set(registers.flatMap((one) => Bodies.idsIn(one.settled)));
    const nowMs = time.monotonicMs();
    const before = this.orphans;
    this.orphans = new Map();
    for (const machine of machines.values())
      for (const one of await this.store(machine).listBlobs({ limit: 10_000 })) {
        const id = isFragmentId(one.id) ? fragmentOf(one.id).blobId : one.id;
        if (!referred.has(id)) this.orphans.set(id, before.get(id) ?? nowMs);
      }
    for (const id of before.keys()) if (!this.orphans.has(id)) this.reclaimed += 1;
    for (const [id, sinceMs] of this.orphans)
      if (nowMs - sinceMs > this.orphanMsMax) {
        const { blocked } = this.parts.front.replicator.status().reclaim;
        report(
          `blob ${id} has had no row for ${Math.round((nowMs - sinceMs) / 60_000)} minutes: ${blocked}`,
        );
      }
  }
}

/** Undefined if the blob cannot be read. */
async function readAll(
  store: DeviceService,
  key: BlobKey,
  length: number,
): Promise<Buffer | undefined> {
  const pieces: Buffer[] = [];
  try {
    for (let at = 0; at < length; at += blobReadBytesMax)
      pieces.push(await store.readBlob(key, at, blobReadBytesMax));
  } catch (error) {
    if (!isFailure(error)) throw error;
    return undefined;
  }
  return Buffer.concat(pieces);
}
