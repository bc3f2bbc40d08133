/** Reads snapshots and points in time under pins, recorded so that a restart releases them. */
import { type Random, randomUuid } from '#common';
import type { EngineContext } from '../engine/context.ts';
import { Fields, parseObject } from '../engine/fields.ts';
import type { VolumeHead } from '../engine/head/head.ts';
import { ReadOnlyVolume } from '../engine/reading/read-only-volume.ts';
import type { Points } from './points.ts';
import type { OpenPoint } from './service.ts';

const readerTable = 'volume-reader';
const readersMax = 10_000;

export type PointName = { readonly snapshot: string } | { readonly atMs: number } | undefined;

export class PointReader {
  private readonly context: EngineContext;
  private readonly points: Points;
  private readonly random: Random;

  constructor(context: EngineContext, points: Points, random: Random) {
    this.context = context;
    this.points = points;
    this.random = random;
  }

  async open(head: VolumeHead, at: PointName): Promise<OpenPoint> {
    const { pin, release } = await this.hold(head, at);
    try {
      const { sizeBytes } = pin;
      const point = { volumeId: head.id, sizeBytes, manifest: pin, encryption: head.encryption };
      const volume = await ReadOnlyVolume.open(this.context, point);
      const close = async () => {
        volume.close();
        await release();
      };
      return { volume, pin, release: close };
    } catch (error) {
      await release();
      throw error;
    }
  }

  /** Keeps the point's data until it is released, or this gateway restarts. */
  async hold(head: VolumeHead, at: PointName): Promise<Omit<OpenPoint, 'volume'>> {
    const user = `reader-${randomUuid(this.random)}`;
    const id = at !== undefined && 'snapshot' in at ? at.snapshot : user;
    const release = () => this.release(user, head.id, id);
    await this.note(user, head.id, id);
    try {
      if (at === undefined || !('snapshot' in at)) {
        const when = at === undefined ? {} : { atMs: at.atMs };
        await this.points.pin(head, { id, name: '', state: 'hidden', ...when });
      }
      return { pin: await this.points.use(head.id, id, user), release };
    } catch (error) {
      await release();
      throw error;
    }
  }

  /** Called at startup to release the pins of the previous process's readers. */
  async forgetAll(): Promise<void> {
    const { tables, gateway } = this.context;
    const page = await tables.list({ table: readerTable, partition: gateway, limit: readersMax });
    for (const { row } of page.entries) {
      if (row === undefined) continue;
      const fields = new Fields(parseObject(row.meta.toString('utf8')));
      await this.release(row.sort, fields.text('volume'), fields.text('pin'));
    }
  }

  private async note(user: string, volume: string, pin: string): Promise<void> {
    const text = { format: 'pileus-volume-reader', version: 1, volume, pin };
    const value = { meta: Buffer.from(JSON.stringify(text)), bytes: 0, body: Buffer.alloc(0) };
    await this.context.tables.put(this.refOf(user), value, { frees: true });
  }

  private async release(user: string, volume: string, pin: string): Promise<void> {
    await this.points.stopUsing(volume, pin, user);
    await this.context.tables.delete(this.refOf(user));
  }

  private refOf(user: string) {
    return { table: readerTable, partition: this.context.gateway, sort: user };
  }
}
