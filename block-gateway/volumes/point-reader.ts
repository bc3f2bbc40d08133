/** Reads snapshots and points in time under pins, recorded so that a restart releases them. */
import { isFailure, type Random, randomUuid, type Timer } from '#common';
import type { EngineContext } from '../engine/context.ts';
import { Fields, parseObject } from '../engine/fields.ts';
import type { VolumeHead } from '../engine/head/head.ts';
import { ReadOnlyVolume } from '../engine/reading/read-only-volume.ts';
import type { Points } from './points.ts';
import type { OpenPoint } from './service.ts';

const readerTable = 'volume-reader';
const readersMax = 10_000;
const retryMs = 30_000;

export type PointName = { readonly snapshot: string } | { readonly atMs: number } | undefined;

export interface ReadOptions {
  /** Ignores what other readers have cached, so that the read proves that the data is stored. */
  readonly uncached?: boolean;
}

export class PointReader {
  private readonly context: EngineContext;
  private readonly points: Points;
  private readonly random: Random;
  /** The readers of this process that have not been released. Every other row is a leftover. */
  private readonly active = new Set<string>();
  private retry: Timer | undefined;
  private isStopped = false;

  constructor(context: EngineContext, points: Points, random: Random) {
    this.context = context;
    this.points = points;
    this.random = random;
  }

  async open(head: VolumeHead, at: PointName, options?: ReadOptions): Promise<OpenPoint> {
    const { pin, release } = await this.hold(head, at);
    try {
      const { sizeBytes } = pin;
      const point = { volumeId: head.id, sizeBytes, manifest: pin, encryption: head.encryption };
      const context = options?.uncached
        ? { ...this.context, cacheIds: this.context.cacheIds.unshared() }
        : this.context;
      const volume = await ReadOnlyVolume.open(context, point);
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
    this.active.add(user);
    try {
      await this.note(user, head.id, id);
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

  /**
   * Releases the pins of the previous process's readers, and of readers whose release failed. At a
   * member's start the rows or a volume's holder may be out of reach, so this repeats until done.
   */
  async releaseLeftovers(): Promise<void> {
    const { tables, gateway } = this.context;
    const request = { table: readerTable, partition: gateway, limit: readersMax };
    const page = await this.orLater(tables.list(request));
    for (const { row } of page?.entries ?? []) {
      if (row === undefined || this.active.has(row.sort) || this.isStopped) continue;
      const fields = new Fields(parseObject(row.meta.toString('utf8')));
      await this.orLater(this.release(row.sort, fields.text('volume'), fields.text('pin')));
    }
    if (page?.more === true) this.retryLater();
  }

  stop(): void {
    this.isStopped = true;
    this.retry?.cancel();
  }

  private async orLater<T>(work: Promise<T>): Promise<T | undefined> {
    try {
      return await work;
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      this.context.log.debug({ err: error }, "could not release a reader's pin; retrying");
      this.retryLater();
      return undefined;
    }
  }

  private retryLater(): void {
    if (this.isStopped) return;
    this.retry ??= this.context.clock.after(retryMs, () => {
      this.retry = undefined;
      void this.releaseLeftovers();
    });
  }

  private async note(user: string, volume: string, pin: string): Promise<void> {
    const text = { format: 'pileus-volume-reader', version: 1, volume, pin };
    const value = { meta: Buffer.from(JSON.stringify(text)), bytes: 0, body: Buffer.alloc(0) };
    await this.context.tables.put(this.refOf(user), value, { frees: true });
  }

  private async release(user: string, volume: string, pin: string): Promise<void> {
    this.active.delete(user);
    try {
      await this.points.stopUsing(volume, pin, user);
      await this.context.tables.delete(this.refOf(user));
    } catch (error) {
      this.retryLater();
      throw error;
    }
  }

  private refOf(user: string) {
    return { table: readerTable, partition: this.context.gateway, sort: user };
  }
}
