/**
 * Machines with memory devices and one replicator each, on virtual time. Machine 0 coordinates. A
 * disk does one read or write at a time, and what crosses the network is counted at both ends.
 */

import {
  createMetrics,
  defaultsOf,
  Failure,
  noObservers,
  type Random,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import {
  type Code,
  encodeTrailer,
  fragmentId,
  fragmentPlacementOfRing,
  ownersOf,
  ReedSolomon,
} from '#quorum';
import { buildClusterRing, parseRingSpec, type Ring, type RingView } from '#ring';
import { createMemoryDevice, type MemoryDevice } from '#storage-node';
import type { BlobKey, BlobWriter, DeviceScanReply, DeviceService, Row, RowWrite } from '#wire';
import {
  type CursorStore,
  createReplicator,
  memoryCursors,
  type RepairService,
  type Replicator,
  type ReplicatorSettings,
  replicatorSettings,
} from '../../index.ts';

export interface FleetOptions {
  readonly machines: number;
  readonly devicesPerMachine: number;
  /** Each rack is a zone. By default each machine is one. */
  readonly racks?: number;
  readonly partPower: number;
  readonly seed?: number;
  readonly settings?: Partial<ReplicatorSettings>;
}

export interface FleetMachine {
  readonly index: number;
  readonly rack: number;
  readonly devices: readonly number[];
  /** Every device of the fleet, as this machine reaches it. */
  readonly links: Map<number, DeviceService>;
  readonly cursors: CursorStore;
  replicator: Replicator;
  /** The bytes of rows and blobs that it sent and received. */
  networkBytes: number;
  /** It runs an earlier release. */
  hasNoReplicator: boolean;
  /** Its replicator does not respond, although its devices may. */
  isMute: boolean;
  readonly cannotReach: number[];
}

/** One replica or fragment. */
interface Piece {
  readonly device: number;
  readonly key: BlobKey;
  readonly bytes: Buffer;
}

interface StoredBlob {
  readonly id: string;
  readonly hash: number;
  readonly code: Code | undefined;
  /** The bytes of a replicated blob, or of each fragment without its trailer. */
  readonly contents: readonly Buffer[];
}

const diskMs = 10;
const brokenAfterMs = 120_000;
const pieceBytes = 256;
const contact = { isResponsive: true, sinceUs: 0, roundTripMs: 0.2 };

export class Fleet {
  readonly time = new VirtualClock();
  readonly random: Random;
  readonly machines: readonly FleetMachine[];
  readonly memories: MemoryDevice[];
  readonly dead = new Set<number>();
  onCall: (call: { from: number; device: number; method: string; args: unknown[] }) => void =
    () => {};
  /** The size of the calls between replicators, as JSON. */
  controlBytes = 0;
  writtenBytes = 0;
  ring: Ring;
  private readonly options: FleetOptions;
  private readonly diskFreeMs: number[] = [];
  private readonly blobs: StoredBlob[] = [];
  private readonly rows: RowWrite[] = [];
  private view: RingView;
  private epoch = 1;

  constructor(options: FleetOptions) {
    const { machines, devicesPerMachine, racks = machines, partPower, seed = 1 } = options;
    this.options = options;
    this.random = seededRandom(seed);
    const ids = Array.from({ length: machines * devicesPerMachine }, (_, id) => id);
    const devices = ids.map((id) => {
      const index = Math.floor(id / devicesPerMachine);
      const place = { region: 1, zone: index % racks, ip: `10.0.${index >> 8}.${index & 255}` };
      return { id, ...place, port: 6200, device: `d${id + 1}`, weight: 100 };
    });
    const spec = {
      part_power: partPower,
      replicas: 3,
      overload: 0,
      min_part_hours: 0,
      seed,
      devices,
    };
    this.ring = buildClusterRing(parseRingSpec(spec));
    this.view = this.ring;
    this.memories = ids.map(() => createMemoryDevice());
    this.machines = Array.from({ length: machines }, (_, index) => {
      const links = new Map(ids.map((id) => [id, this.link(index, id)]));
      const known = { index, links, cursors: memoryCursors() };
      return {
        ...known,
        rack: index % racks,
        devices: ids.slice(index * devicesPerMachine, (index + 1) * devicesPerMachine),
        replicator: this.open(known),
        networkBytes: 0,
        hasNoReplicator: false,
        isMute: false,
        cannotReach: [],
      };
    });
    this.share();
  }

  get coordinator(): Replicator {
    return this.machine(0).replicator;
  }

  machine(index: number): FleetMachine {
    const machine = this.machines[index];
    if (machine === undefined) throw new RangeError(`no machine ${index}`);
    return machine;
  }

  memory(device: number): MemoryDevice {
    const memory = this.memories[device];
    if (memory === undefined) throw new RangeError(`no device ${device}`);
    return memory;
  }

  replace(device: number): void {
    this.memories[device] = createMemoryDevice({ refilling: true });
  }

  kill(index: number): void {
    const machine = this.machine(index);
    machine.isMute = true;
    for (const device of machine.devices) this.dead.add(device);
  }

  async restart(index: number): Promise<void> {
    const machine = this.machine(index);
    await machine.replicator.close();
    machine.replicator = this.open(machine);
    if (index === 0) this.share();
  }

  async follow(view: RingView, epoch: number, machines = this.machines): Promise<void> {
    this.view = view;
    this.epoch = epoch;
    for (const { replicator, links } of machines) {
      for (const id of links.keys()) if (view.devices[id] === undefined) links.delete(id);
      await replicator.follow(view, links, { epoch });
    }
  }

  /** Puts `count` blobs into each partition, and as many rows unless they are erasure-coded. */
  async fill(count: number, code?: Code): Promise<void> {
    const { random, ring } = this;
    const data = Array.from({ length: code?.k ?? 1 }, () => random.bytes(pieceBytes));
    const parity =
      code &&
      new ReedSolomon(code.k, code.m).encode(
        data.map((one) => [one]),
        pieceBytes,
      );
    const contents = [...data, ...(parity ?? [])];
    const suffix = code === undefined ? '' : Buffer.from([1, code.k, code.m]).toString('hex');
    const width = 2 ** (32 - ring.partPower);
    const meta = random.bytes(pieceBytes);
    for (let at = 0; at < count * ring.partitionCount; at++) {
      const hash = (at % ring.partitionCount) * width + random.below(width);
      const stem = random.bytes(16).toString('hex');
      this.blobs.push({ id: stem + suffix, hash, code, contents });
      if (code !== undefined) continue;
      const key = { table: 't', partition: stem, sort: 's', hash };
      const version = { timeUs: 1 + at, coordinator: 1 };
      const row = { key, version, deleted: false, meta, bytes: 1, body: Buffer.alloc(0) };
      this.rows.push(row);
      for (const device of this.primariesOf(hash)) await this.memory(device).acceptRow(row);
    }
    for (const { device, key, bytes } of this.pieces())
      await this.memory(device).putBlob(key, [bytes], {});
  }

  /** Counts the replicas and fragments that are missing or wrong on their primaries. */
  async countMissing(): Promise<number> {
    let missing = 0;
    for (const { device, key, bytes } of this.pieces()) {
      const memory = this.memory(device);
      const found = await memory.readBlob(key, 0, bytes.length + 1).catch(() => undefined);
      missing += Number(this.dead.has(device) || found?.equals(bytes) !== true);
    }
    for (const { key, meta } of this.rows)
      for (const device of this.primariesOf(key.hash)) {
        const read = this.memory(device).readRow(key, { body: false });
        const found = await read.catch(() => undefined);
        missing += Number(this.dead.has(device) || found?.meta.equals(meta) !== true);
      }
    return missing;
  }

  async drive<T>(promise: Promise<T>): Promise<T> {
    let isDone = false;
    const mark = () => {
      isDone = true;
    };
    promise.then(mark, mark);
    for (;;) {
      await new Promise(setImmediate);
      if (isDone) return promise;
      if (!this.time.step()) throw new Error('nothing is left that could happen');
      while (this.time.step(0));
    }
  }

  private primariesOf(hash: number): number[] {
    return this.ring.primaries(this.ring.partitionOf(hash)).map(({ id }) => id);
  }

  private *pieces(): Generator<Piece, void> {
    const place = fragmentPlacementOfRing(this.ring);
    const placements = new Map<number, ReturnType<typeof place>>();
    for (const { id: blobId, hash, code, contents } of this.blobs) {
      if (code === undefined) {
        for (const device of this.primariesOf(hash))
          for (const bytes of contents) yield { device, key: { id: blobId, hash }, bytes };
        continue;
      }
      const placement = placements.get(contents.length) ?? place(contents.length);
      placements.set(contents.length, placement);
      const owners = ownersOf(placement.primariesOf(hash), contents.length);
      for (const [index, content] of contents.entries()) {
        const trailer = { blobId, code, index, blobLength: code.k * pieceBytes, blobSum: 0 };
        const bytes = Buffer.concat([content, encodeTrailer(trailer)]);
        yield { device: owners[index] ?? -1, key: { id: fragmentId(blobId, index), hash }, bytes };
      }
    }
  }

  private open({ index, links, cursors }: Pick<FleetMachine, 'index' | 'links' | 'cursors'>) {
    return createReplicator({
      memoryBudget: unlimitedMemory,
      cursors,
      ring: this.view,
      epoch: this.epoch,
      devices: links,
      clock: this.time,
      hasFragments: true,
      isPaused: () => index !== 0,
      log: silentLogger,
      observers: noObservers,
      metrics: createMetrics(),
      settings: {
        ...defaultsOf(replicatorSettings),
        enabled: false,
        ...(index === 0 ? this.options.settings : {}),
      },
    });
  }

  private share(): void {
    const others = this.machines.slice(1).map((machine) => {
      const { index, devices, cannotReach } = machine;
      return { machine, name: `m${index}`, devices, cannotReach, service: this.serviceOf(machine) };
    });
    this.coordinator.shareWith(() => others.filter(({ machine }) => !machine.hasNoReplicator));
  }

  /** A machine that is muted during a call never responds, and its connection breaks much later. */
  private serviceOf(machine: FleetMachine): RepairService {
    const carry = (value: unknown): unknown => {
      const text = JSON.stringify(value);
      this.controlBytes += text.length;
      return JSON.parse(text);
    };
    return new Proxy({} as RepairService, {
      get: (_, method) => async (request: unknown) => {
        if (machine.isMute) throw lost();
        const { service } = machine.replicator;
        const answer = Reflect.apply(Reflect.get(service, method), service, [carry(request)]);
        await Promise.allSettled([answer]);
        if (!machine.isMute) return carry(await answer);
        await this.time.sleep(brokenAfterMs);
        throw lost();
      },
    });
  }

  private link(from: number, device: number): DeviceService {
    const home = Math.floor(device / this.options.devicesPerMachine);
    const carry = async (bytes: number) => {
      if (bytes <= 1) return;
      if (home !== from) for (const end of [home, from]) this.machine(end).networkBytes += bytes;
      const nowMs = this.time.monotonicMs();
      const freeMs = Math.max(nowMs, this.diskFreeMs[device] ?? 0) + diskMs;
      this.diskFreeMs[device] = freeMs;
      await this.time.sleep(freeMs - nowMs);
    };
    const write = (bytes: number) => {
      this.writtenBytes += bytes;
      return carry(bytes);
    };
    const call = async (method: string, args: unknown[]): Promise<unknown> => {
      this.onCall({ from, device, method, args });
      const isCallerDead = this.machine(from).devices.every((own) => this.dead.has(own));
      if (isCallerDead || this.dead.has(device)) throw lost();
      const memory = this.memory(device);
      if (method === 'putBlob') await write(lengthOf(args[1] as Buffer[]));
      if (method === 'acceptRow') await write((args[0] as RowWrite).meta.length);
      const answer = await Reflect.apply(Reflect.get(memory, method), memory, args);
      if (method === 'openBlob') return countedWriter(answer as BlobWriter, write);
      await carry(readBytesOf(method, answer));
      return answer;
    };
    return new Proxy({} as DeviceService, {
      get: (_, method: string) => {
        if (method === 'contact') return home === from ? undefined : contact;
        if (method === 'connections' || method === 'rowOwner') return undefined;
        return (...args: unknown[]) => call(method, args);
      },
    });
  }
}

const lengthOf = (chunks: readonly Buffer[]) => chunks.reduce((sum, one) => sum + one.length, 0);
const lost = () => new Failure('unreachable', 'connection-lost', 'The call was lost');

function readBytesOf(method: string, answer: unknown): number {
  if (method === 'readBlob') return (answer as Buffer).length;
  const row = method === 'readRow' ? (answer as Row | undefined) : undefined;
  if (row?.body !== undefined) return row.meta.length;
  const page = method === 'survey' ? (answer as DeviceScanReply) : undefined;
  return page?.versions[0]?.row === undefined ? 0 : page.bytes;
}

function countedWriter(writer: BlobWriter, write: (bytes: number) => Promise<void>): BlobWriter {
  return {
    append: async (chunks, onReleased) => {
      await write(lengthOf(chunks));
      await writer.append(chunks, onReleased);
    },
    commit: () => writer.commit(),
    abort: () => writer.abort(),
  };
}
