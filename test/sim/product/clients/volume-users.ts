/** Guests that use volumes over NBD through any member, and their snapshots and backups. */
import type { Random } from '#common';
import { portOf } from '#membership/ports';
import { type Bounds, Content, Moments, type Write } from '../../volumes/content.ts';
import { NbdDisk } from '../../volumes/nbd-client.ts';
import { sectorBytes, stamped, stampOf, stampsIn } from '../../volumes/stamps.ts';
import { pick } from '../draws.ts';
import { portBase } from '../machine/host.ts';
import type { Operator } from '../operator/operator.ts';
import type { World } from '../world.ts';
import { describe, isOk, type ObjectClient } from './object-client.ts';

const sectors = 4096;
const readSectors = 512;

interface Volume {
  readonly name: string;
  readonly number: number;
  content: Content;
  exportName: string;
  /** The first sectors of the 32 KiB ranges with a write in flight. */
  readonly writing: Set<number>;
  disk: NbdDisk | undefined;
}

/** A snapshot or a backup has the content of one instant within the bounds. */
interface Point {
  readonly volume: Volume;
  readonly source: { readonly snapshot: string } | { readonly backup: string };
  readonly content: Content;
  readonly bounds: Bounds;
}

export class VolumeUsers {
  /** By path, what was written to the objects from which volumes were made. */
  readonly sourceBodies = new Map<string, Buffer>();
  private readonly world: World;
  private readonly operator: Operator;
  private readonly client: ObjectClient;
  private readonly random: Random;
  private readonly moments: Moments;
  private readonly volumes: Volume[] = [];
  private points: Point[] = [];
  /** The objects whose blobs volumes share. */
  private readonly sources: string[] = [];
  private isTakingPoint = false;

  constructor(world: World, operator: Operator, client: ObjectClient) {
    this.client = client;
    this.world = world;
    this.operator = operator;
    this.random = world.randomFor('volumes');
    this.moments = new Moments(world.time);
  }

  /** What the volumes and their snapshots may take at most. */
  get liveBytes(): number {
    return (this.volumes.length + this.points.length) * sectors * sectorBytes;
  }

  /** With a bucket, the volume is made from a new object in it. */
  async create(bucket?: string): Promise<void> {
    const number = this.world.count('volumes');
    const name = `volume-${number}`;
    const encryption = this.random.below(3) === 0 && { encrypt: 'key' };
    const [content, writing] = [new Content(sectors), new Set<number>()];
    const from = bucket === undefined ? encryption : await this.putSource(bucket, number, content);
    await this.operator.must('volume-create', { name, size: sectors * sectorBytes, ...from });
    const exportName = await this.export(name);
    this.volumes.push({ name, number, content, exportName, writing, disk: undefined });
  }

  /** A client outside the cluster, for which every acknowledged write is durable. */
  async act(): Promise<void> {
    const { random, moments, world } = this;
    const volume = pick(random, this.volumes);
    const { content, writing } = volume;
    volume.disk ??= this.connect(volume.exportName);
    const { disk } = volume;
    const kind = random.below(100);
    if (kind === 0) return disk.cut();
    if (kind < 3) return await this.takePoint(volume);
    if (kind < 10) return await disk.flush();
    const range = 64 * random.below(random.below(2) === 0 ? 3 : sectors / 64);
    const first = range + 8 * random.below(8);
    const count = pick(random, [1, 8, 8, range + 64 - first]);
    const requested = moments.next();
    if (kind < 40) {
      const seen = stampsIn(await disk.read(first * sectorBytes, count * sectorBytes), first);
      const wrong = content.misread(first, seen, { from: requested, until: moments.next() });
      if (wrong !== undefined) world.report('data', `${volume.name}: ${wrong}`);
    } else if (!writing.has(range)) {
      writing.add(range);
      const stamp = kind < 46 ? 0 : stampOf(volume.number, world.count('volume writes'));
      const write: Write = { stamp, requested, answered: Infinity };
      content.write(first, count, write);
      if (stamp === 0) await disk.zero(first * sectorBytes, count * sectorBytes, 'zeroes');
      else await disk.write(first * sectorBytes, stamped(stamp, first, count));
      write.answered = moments.next();
      writing.delete(range);
    }
    world.count('operations');
  }

  /** In a healthy cloud without requests in flight. Some points are then deleted. */
  async settle(): Promise<void> {
    const { operator, random, moments } = this;
    for (const volume of this.volumes) {
      volume.disk?.leave();
      volume.disk = undefined;
      await this.compare(volume.name, volume, { from: moments.next(), until: Infinity });
    }
    const path = random.below(2) === 0 ? this.sources.pop() : undefined;
    if (path !== undefined) await this.client.insist({ method: 'DELETE', path });
    const { points } = this;
    this.points = [];
    for (const point of points) {
      const { volume, source, content, bounds } = point;
      const name = `clone-${this.world.count('clones')}`;
      if ('backup' in source)
        await operator.must('volume-restore', { ...source, name, container: 'backups' });
      else await operator.must('volume-clone', { ...source, name, volume: volume.name });
      await this.compare(
        JSON.stringify(source),
        { content, exportName: await this.export(name) },
        bounds,
      );
      await this.delete(name);
      if ('snapshot' in source && random.below(3) === 0) await this.revert(volume, source, content);
      if (random.below(2) === 0) this.points.push(point);
      else if ('snapshot' in source)
        await operator.must('volume-snapshot-delete', { ...source, volume: volume.name });
    }
  }

  async deleteAll(): Promise<void> {
    for (const { name } of this.volumes.splice(0)) await this.delete(name);
    this.points = [];
  }

  private async putSource(bucket: string, number: number, content: Content) {
    const [object, stamp] = [
      `${bucket}/disk-${number}`,
      stampOf(number, this.world.count('volume writes')),
    ];
    const path = `/${object}`;
    const body = stamped(stamp, 0, sectors);
    this.sourceBodies.set(path, body);
    const response = await this.client.insist({ method: 'PUT', path, body });
    if (!isOk(response)) this.world.report('availability', `PUT ${path}: ${describe(response)}`);
    content.write(0, sectors, {
      stamp,
      requested: this.moments.next(),
      answered: this.moments.next(),
    });
    this.sources.push(path);
    return { object };
  }

  private async revert(volume: Volume, source: { readonly snapshot: string }, content: Content) {
    const { operator } = this;
    await operator.must('volume-detach', { volume: volume.name, attachment: 'nbd', force: true });
    await operator.must('volume-revert', { ...source, volume: volume.name });
    volume.exportName = await this.export(volume.name);
    volume.content = content.copy();
  }

  private async delete(volume: string): Promise<void> {
    await this.operator.must('volume-detach', { volume, attachment: 'nbd', force: true });
    await this.operator.must('volume-delete', { volume, cascade: true, now: true });
  }

  private async export(volume: string): Promise<string> {
    const { uri } = await this.operator.must('volume-export', { volume });
    return decodeURIComponent(new URL(uri).pathname.slice(1));
  }

  private connect(exportName: string): NbdDisk {
    const { world, random } = this;
    return new NbdDisk({
      ...{ time: world.time, random, exportName },
      report: (what) => world.report('data', what),
      connect: () =>
        world.net.connect({
          host: pick(random, world.present).address,
          port: portOf(portBase, 'nbd'),
        }),
    });
  }

  private async compare(
    what: string,
    volume: Pick<Volume, 'content' | 'exportName'>,
    bounds: Bounds,
  ) {
    const disk = this.connect(volume.exportName);
    const seen = [];
    for (let first = 0; first < sectors; first += readSectors)
      seen.push(
        ...stampsIn(await disk.read(first * sectorBytes, readSectors * sectorBytes), first),
      );
    disk.leave();
    const wrong = volume.content.settle(seen, bounds);
    if (wrong !== undefined) this.world.report('data', `${what}: ${wrong}`);
  }

  private async takePoint(volume: Volume): Promise<void> {
    const { operator, moments } = this;
    if (this.isTakingPoint || this.points.length >= 3) return;
    this.isTakingPoint = true;
    const [from, name] = [moments.next(), `point-${this.world.count('points')}`];
    const isBackup = this.random.below(3) === 0;
    const taken = await (isBackup
      ? operator.attempt('volume-backup', { volume: volume.name, container: 'backups' })
      : operator.attempt('volume-snapshot', { volume: volume.name, name }));
    this.isTakingPoint = false;
    if (taken === undefined) return;
    const source = 'prefix' in taken ? { backup: taken.prefix } : { snapshot: name };
    const bounds = { from, until: moments.next() };
    this.points.push({ volume, source, content: volume.content.copy(), bounds });
  }
}
