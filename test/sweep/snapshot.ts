/** The fixture as an image of a machine, with the kind that owns each row and blob. */
import { checkFixture, fillKind, readKind, type Stored } from './fixture/fixture.ts';
import { kinds, type Subject } from './fixture/kinds.ts';
import { emptyImage, Machine, type MachineOptions } from './machine/machine.ts';
import { MemoryCloud } from './machine/memory-cloud.ts';
import { differenceOf, type Image } from './machine/stores.ts';

export interface SnapshotKind extends Stored {
  /** The buckets that the cloud made for itself to store this kind. */
  readonly internal: readonly Subject[];
}

/** The owner of what several kinds use. */
const all = '*';
const partitionOf = (key: string) => key.split('\0', 1)[0] ?? '';

export class Snapshot {
  readonly kinds: SnapshotKind[] = [];
  image = emptyImage();
  private readonly options: MachineOptions;
  /** By the keys of a `Difference`, and by partition. */
  private readonly owners = new Map<string, string>();

  static async build({ isSole }: Pick<MachineOptions, 'isSole'>): Promise<Snapshot> {
    const snapshot = new Snapshot({ isSole, sources: new Map() });
    for (const name of Object.keys(kinds)) await snapshot.add(name);
    await snapshot.on(snapshot.image, (cloud) => checkFixture(cloud, snapshot.kinds));
    return snapshot;
  }

  private constructor(options: MachineOptions) {
    this.options = options;
  }

  async start(image: Image): Promise<MemoryCloud> {
    const cloud = new MemoryCloud(await Machine.start(image, this.options));
    if (image.sql !== undefined) await cloud.machine.run(cloud.volumeApi(image.sql.project));
    return cloud;
  }

  /** Runs `work` on a machine of its own, without faults. */
  async on<T>(image: Image, work: (cloud: MemoryCloud) => Promise<T>): Promise<T> {
    const cloud = await this.start(image);
    return await cloud.machine.run(work(cloud));
  }

  /** Whether the row or blob was stored for another kind than `kind`. */
  isForeign(key: string, kind: string): boolean {
    return (this.owners.get(key) ?? kind) !== kind;
  }

  /**
   * The other kinds that may read differently after these changes. The rest still have the very
   * same rows and blobs, and no new row in a partition of their own.
   */
  touchedBy(keys: readonly string[], kind: string): readonly Stored[] {
    const owners = new Set(
      keys.flatMap((key) => {
        const ofPartition = this.owners.get(partitionOf(key));
        return this.owners.get(key) ?? (ofPartition === all ? [] : ofPartition) ?? [];
      }),
    );
    return this.kinds.filter(
      ({ subject }) => subject.kind !== kind && (owners.has(all) || owners.has(subject.kind)),
    );
  }

  private async add(name: string): Promise<void> {
    const kind = kinds[name];
    if (kind === undefined) return;
    const before = this.image;
    const { subject, buckets } = await this.on(before, async (cloud) => {
      const subject = await fillKind(cloud, name, kind);
      await cloud.machine.drain();
      this.image = await cloud.machine.stores.image();
      const { entries } = await cloud.operator('bucket-list', { project: 'service' });
      return { subject, buckets: entries };
    });
    for (const key of (await differenceOf(before, this.image)).keys)
      for (const part of [key, partitionOf(key)])
        this.owners.set(part, (this.owners.get(part) ?? name) === name ? name : all);
    const known = this.kinds.flatMap(({ internal }) => internal.map(({ bucket }) => bucket));
    const internal = buckets
      .filter((bucket) => !known.includes(bucket.name))
      .map(({ name: bucket, project }) => ({ ...subject, bucket, project }));
    // Reading may write, as in a bucket that is being imported, so it has its own machine.
    const stored = await this.on(this.image, (cloud) => readKind(cloud, kind, subject));
    this.kinds.push({ ...stored, internal });
  }
}
