/**
 * A model of the bytes of a volume and of its snapshots, clones, backups and mirror. It applies
 * each step to the volume service and to itself, and then compares the two.
 */
import type { Volume } from '../engine/volume.ts';
import type { BackupRecord } from '../volumes/backups/backup-types.ts';
import { mirrorCalls } from '../volumes/backups/mirror-calls.ts';
import type { VolumesOfGateway } from '../volumes/volumes.ts';
import { smallSettings } from './engine-fixture.ts';
import { Gateways, runToIdle } from './gateways.ts';
import { MemoryBackups } from './memory-backups.ts';

export const steps = [
  'write',
  'trim',
  'snapshot',
  'revert',
  'revert to a time',
  'clone',
  'back up',
  'clean',
  'delete a snapshot',
  'delete the volume',
] as const;

export type Step = (typeof steps)[number];

const units = 12;
const retentionS = 20;
const idleSealMs = 5000;
const idleCloseMs = 600_000;

/** Three segments fill the volume, and the cleaner moves whatever it may. */
const settingsFor = (unitBytes: number) => ({
  ...smallSettings,
  segmentBytes: 4 * unitBytes,
  cacheBytes: 0,
  reclaimDeadShare: 0,
  checkpointSegments: 2,
  idleSealMs,
  writeBackMs: 5000,
  leaseMs: 600_000,
  idleCloseMs,
});

interface Known {
  readonly id: string;
  readonly content: Buffer;
}

interface State {
  /** The steps apply to the first. The others are its clones, and those of deleted volumes. */
  readonly volumes: readonly Known[];
  /** Of the first volume, oldest first. */
  readonly snapshots: readonly (Known & { readonly expires?: true })[];
  /** A time between two writes of one unit, within the retention period. */
  readonly instant: { readonly atMs: number; readonly content: Buffer } | undefined;
  readonly backup: { readonly record: BackupRecord; readonly mirror: Known } | undefined;
  readonly hasRetention: boolean;
  readonly unitBytes: number;
  readonly history: readonly Step[];
}

export class VolumeModel {
  private readonly cluster: Gateways;
  private readonly volumes: VolumesOfGateway;
  private readonly store = new MemoryBackups();
  private state: State;
  /** The stored blobs at the last check, which read everything that existed then. */
  private checked: { readonly blobs: readonly string[]; readonly known: readonly Known[] };

  private constructor(cluster: Gateways, volumes: VolumesOfGateway, state: State) {
    this.cluster = cluster;
    this.volumes = volumes;
    this.state = state;
    this.checked = { blobs: [], known: [] };
  }

  /** A volume with dead data, a snapshot that will expire, and later writes. */
  static async create(hasRetention: boolean, unitBytes: number): Promise<VolumeModel> {
    const cluster = new Gateways(settingsFor(unitBytes));
    const sizeBytes = units * unitBytes;
    const { volumes } = await cluster.start();
    const state = { snapshots: [], instant: undefined, backup: undefined, history: [], unitBytes };
    const model = new VolumeModel(cluster, volumes, { ...state, volumes: [], hasRetention });
    const { id } = await volumes.create({ ...model.request, sizeBytes });
    model.set({ volumes: [{ id, content: Buffer.alloc(sizeBytes) }] });
    for (const first of [0, 4, 8, 2]) await model.write(first, 4, 200 + first);
    await volumes.snapshot(id, { id: 'expiring', keepS: retentionS });
    model.set({ snapshots: [{ id: 'expiring', content: model.own.content, expires: true }] });
    await model.writeTwice(5, 100);
    return model;
  }

  /** Closes the volumes. The result starts models that share this one's steps. */
  async save(): Promise<() => Promise<VolumeModel>> {
    const { held } = this.volumes.routerParts;
    for (const { id } of held.volumes()) await held.end(id);
    const [image, objects] = [await this.cluster.copy(), [...this.store.objects]];
    const { state, checked } = this;
    return async () => {
      const cluster = await image.copy();
      const model = new VolumeModel(cluster, (await cluster.start()).volumes, state);
      for (const [name, bytes] of objects) model.store.objects.set(name, bytes);
      model.checked = checked;
      return model;
    };
  }

  get history(): readonly Step[] {
    return this.state.history;
  }

  /** The steps that have something to act on. */
  get possible(): readonly Step[] {
    const { snapshots, instant, volumes, history } = this.state;
    const needs: Partial<Record<Step, boolean>> = {
      revert: snapshots.length > 0,
      'revert to a time': instant !== undefined,
      clean: history.at(-1) !== 'clean',
      'delete a snapshot': snapshots.length > 0,
      'delete the volume': volumes.length > 1,
    };
    return steps.filter((step) => needs[step] ?? true);
  }

  async apply(step: Step): Promise<void> {
    this.set({ history: [...this.history, step] });
    await this.actions[step](this.history.length);
  }

  private readonly actions: Record<Step, (serial: number) => Promise<void>> = {
    write: (serial) => this.writeTwice((5 * serial) % 9, 2 * serial),
    trim: (serial) => this.write((3 * serial) % 6, 7, 0),
    snapshot: (serial) => this.snapshot(`s${serial}`),
    // The newest and the oldest in turn, so that a revert can also undo one.
    revert: async (serial) => {
      const { id, content } = this.state.snapshots.at(serial % 2 === 0 ? -1 : 0) ?? this.own;
      await this.volumes.revert(this.own.id, { snapshot: id });
      this.become(content);
    },
    'revert to a time': async () => {
      const { atMs = 0, content = this.own.content } = this.state.instant ?? {};
      await this.volumes.revert(this.own.id, { atMs });
      this.become(content);
    },
    // Of the volume and of its oldest snapshot in turn.
    clone: async (serial) => {
      const { own, state } = this;
      const snapshot = serial % 2 === 0 ? state.snapshots[0] : undefined;
      const from = { volume: own.id, ...(snapshot && { snapshot: snapshot.id }) };
      const { id } = await this.volumes.create({ ...this.request, from });
      this.set({ volumes: [...state.volumes, { id, content: (snapshot ?? own).content }] });
    },
    'back up': (serial) => this.backUp(`b${serial}`),
    // The history and the first snapshot expire, and the cleaner moves what they held.
    clean: async () => {
      const { release } = await this.volumes.open(this.own.id);
      await this.cluster.clock.advance((retentionS + 1) * 1000);
      await runToIdle(this.volumes.expiry.work());
      await this.cluster.clock.advance(3 * idleSealMs);
      release();
      const snapshots = this.state.snapshots.filter(({ expires }) => !expires);
      this.set({ snapshots, instant: undefined });
    },
    'delete a snapshot': () => this.deleteSnapshot(this.state.snapshots[0]?.id),
    'delete the volume': async () => {
      await this.volumes.delete(this.own.id, { cascade: true });
      this.set({ volumes: this.state.volumes.slice(1), snapshots: [], instant: undefined });
    },
  };

  /** Discards the first volume's data, and lets it close. Returns whether it keeps a parent. */
  async outgrow(): Promise<boolean> {
    const { volumes, cluster } = this;
    await this.write(0, units, 0);
    await this.apply('clean');
    for (let round = 0; round < 3; round++) {
      await cluster.clock.advance(idleCloseMs);
      await runToIdle(volumes.expiry.work());
    }
    return (await volumes.usage(this.own.id)).deletedParents.length > 0;
  }

  /** Reads what is new, and everything if a blob was deleted. */
  async check(): Promise<void> {
    const { contents } = this.cluster.store;
    const { volumes, snapshots, instant, backup } = this.state;
    const { id } = this.own;
    const read = this.checked.blobs.every((blob) => contents.has(blob)) ? this.checked.known : [];
    const isNew = (known: Known) => !read.includes(known);
    const whole = [...volumes, ...(backup ? [backup.mirror] : [])];
    const listed = (await this.volumes.listSnapshots(id)).map((one) => one.id);
    if (
      listed.sort().join() !==
      snapshots
        .map((one) => one.id)
        .sort()
        .join()
    )
      throw this.fault(`the snapshots are ${listed}`);
    for (const known of whole.filter(isNew)) await this.compare(known.id, undefined, known);
    for (const known of snapshots.filter(isNew))
      await this.compare(id, { snapshot: known.id }, known);
    if (instant && read.length === 0) await this.compare(id, { atMs: instant.atMs }, instant);
    this.checked = { blobs: [...contents.keys()], known: [...whole, ...snapshots] };
  }

  /** Deletes the volumes one by one, and checks that this frees everything and harms no other. */
  async erase(): Promise<void> {
    const { volumes, backup } = this.state;
    const left = [...(backup ? [backup.mirror] : []), ...volumes];
    for (let known = left.shift(); known !== undefined; known = left.shift()) {
      await this.volumes.delete(known.id, { cascade: true });
      if (known !== backup?.mirror)
        for (const other of left) await this.compare(other.id, undefined, other);
    }
    const { contents, rows } = this.cluster.store;
    if (contents.size + rows.size > 0)
      throw this.fault(`${contents.size} blobs and the rows [${[...rows.keys()]}] remain`);
    await this.volumes.close();
  }

  private async backUp(id: string): Promise<void> {
    const { volumes, store, own } = this;
    const before = this.state.backup;
    const isBase = ({ id: snapshot }: Known) => snapshot === before?.record.snapshot;
    const parent = this.state.snapshots.some(isBase) ? before?.record : undefined;
    await this.snapshot(id);
    const request = { id, volume: own.id, snapshot: id, prefix: id, store };
    const record = await volumes.backup({ ...request, ...(parent && { parent }) });
    // A backup never changes, so it is restored once.
    const restored = await volumes.restore({ record, store, name: 'r', project: 'p' });
    await this.compare(restored.id, undefined, own);
    await volumes.delete(restored.id);
    if (before && !parent) await volumes.delete(before.mirror.id);
    const sizeBytes = own.content.length;
    const mirror =
      (parent && before?.mirror) ?? (await volumes.create({ name: 'm', project: 'p', sizeBytes }));
    const calls = mirrorCalls(volumes);
    const changes = { snapshot: id, since: parent?.snapshot, fromOffset: 0 };
    for await (const batch of calls.changes(own.id, changes))
      await calls.applyChanges(mirror.id, batch);
    this.set({ backup: { record, mirror: { id: mirror.id, content: own.content } } });
    if (parent) await this.deleteSnapshot(parent.snapshot);
  }

  private async snapshot(id: string): Promise<void> {
    await this.volumes.snapshot(this.own.id, { id });
    this.set({ snapshots: [...this.state.snapshots, { id, content: this.own.content }] });
  }

  private async deleteSnapshot(id = ''): Promise<void> {
    await this.volumes.deleteSnapshot(this.own.id, id);
    this.set({ snapshots: this.state.snapshots.filter((one) => one.id !== id) });
  }

  /** Both writes go to one segment. */
  private async writeTwice(first: number, stamp: number): Promise<void> {
    const { clock } = this.cluster;
    await clock.advance(1);
    await this.write(first, 1, stamp);
    const instant = { atMs: clock.nowUs() / 1000, content: this.own.content };
    if (this.state.hasRetention) this.set({ instant });
    await clock.advance(1);
    await this.write(first, 3, stamp + 1);
  }

  /** A stamp of 0 trims. */
  private async write(first: number, count: number, stamp: number): Promise<void> {
    const { unitBytes } = this.state;
    const [offset, length] = [first * unitBytes, count * unitBytes];
    const content = Buffer.from(this.own.content).fill(stamp, offset, offset + length);
    // Each unit differs from its neighbours.
    for (let at = first; stamp > 0 && at < first + count; at++) content[at * unitBytes] = at;
    await this.cluster.clock.advance(stamp === 0 ? 1 : 0);
    const { volume, release } = await this.volumes.open(this.own.id);
    if (stamp === 0) await volume.zero(offset, length);
    else await volume.write(offset, content, offset, length);
    release();
    this.become(content);
  }

  /** An open volume is read as its guest does, since a pin would seal its segment. */
  private async compare(
    id: string,
    at: Parameters<VolumesOfGateway['openReadOnly']>[1],
    { content }: Pick<Known, 'content'>,
  ): Promise<void> {
    const isOpen = at === undefined && this.volumes.routerParts.held.has(id);
    const opened = await (isOpen ? this.volumes.open(id) : this.volumes.openReadOnly(id, at));
    const volume: Pick<Volume, 'read' | 'readNow'> = opened.volume;
    const found = Buffer.alloc(content.length, 0xee);
    // Read-ahead begins with the third read in a row.
    const stepBytes = found.length / 4;
    for (let at = 0; at < found.length; at += stepBytes)
      if (!volume.readNow(at, stepBytes, found, at)) await volume.read(at, stepBytes, found, at);
    await opened.release();
    if (!found.equals(content)) throw this.fault(`${id} at ${JSON.stringify(at)} has wrong data`);
  }

  private get own(): Known {
    const [own] = this.state.volumes;
    if (own === undefined) throw this.fault('there is no volume');
    return own;
  }

  private get request() {
    return { name: 'v', project: 'p', retentionS: this.state.hasRetention ? retentionS : 0 };
  }

  private become(content: Buffer): void {
    this.set({ volumes: [{ id: this.own.id, content }, ...this.state.volumes.slice(1)] });
  }

  private set(change: Partial<State>): void {
    this.state = { ...this.state, ...change };
  }

  private fault(text: string): Error {
    return new Error(`After [${this.history.join(', ')}], ${text}`);
  }
}

/**
 * Checks every sequence of up to `depth` steps, and returns their number. Sequences share their
 * prefixes, after which the volumes are closed. The last `openSteps` steps of a sequence are
 * repeated in one gateway instead, with whatever that has in memory.
 */
export async function checkSequences(options: {
  readonly hasRetention: boolean;
  readonly depth: number;
  readonly openSteps: number;
  /** The smallest write. Long reads ahead need a volume of several cache blocks. */
  readonly unitBytes?: number;
}): Promise<number> {
  const { hasRetention, depth, openSteps, unitBytes = 512 } = options;
  let count = 0;
  const visit = async (start: () => Promise<VolumeModel>, path: readonly Step[]) => {
    const model = await start();
    let next = { start, path };
    let possible: readonly Step[];
    try {
      for (const step of path) await model.apply(step);
      await model.check();
      possible = model.history.length < depth ? model.possible : [];
      if (model.history.length <= depth - openSteps && possible.length > 0)
        next = { start: await model.save(), path: [] };
      await model.erase();
    } catch (cause) {
      throw new Error(`The sequence [${model.history.join(', ')}] failed: ${cause}`, { cause });
    }
    count++;
    for (const step of possible) await visit(next.start, [...next.path, step]);
  };
  await visit(() => VolumeModel.create(hasRetention, unitBytes), []);
  return count;
}
