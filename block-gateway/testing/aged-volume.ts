/** A test fixture: a volume of 4 KiB pages, with a model of its content and counts of its I/O. */
import { seededRandom } from '#common';
import type { EngineContext } from '../engine/context.ts';
import { Volume } from '../engine/volume.ts';
import { type BlockGatewaySettings, blockGatewaySettings } from '../settings.ts';
import { advanceUntilSettled, EngineFixture, smallSettings, volumeId } from './engine-fixture.ts';

export const page = 4096;
const segmentBytes = 64 * page;

/** The default policy, on segments of 64 pages and with a cache of two blocks. */
export const agingSettings: BlockGatewaySettings = {
  ...smallSettings,
  segmentBytes,
  segmentBuffersKept: 0,
  cacheBytes: 32 * page,
  checkpointSegments: blockGatewaySettings.checkpointSegments.default,
  reclaimDeadShare: blockGatewaySettings.reclaimDeadShare.default,
  writeBackMs: blockGatewaySettings.writeBackMs.default,
  idleSealMs: blockGatewaySettings.idleSealMs.default,
  compressReclaimed: false,
};

export class AgedVolume {
  readonly world: EngineFixture;
  readonly sizeBytes: number;
  readonly random = seededRandom(7);
  /** The number of each page's last write, which is also the page's first word. */
  readonly stamps: Uint32Array;
  readonly io = { reads: 0, readBytes: 0, puts: 0, putBytes: 0 };
  /** How long each blob read takes. */
  readMs = 0;
  private opened: Volume | undefined;
  private writes = 0;

  constructor(pages: number, settings: Partial<BlockGatewaySettings> = {}) {
    this.world = new EngineFixture({ settings: { ...agingSettings, ...settings } });
    this.sizeBytes = pages * page;
    this.stamps = new Uint32Array(pages);
    const { blobs } = this.world.store;
    const { read, put } = blobs;
    blobs.read = async (id, offset, length) => {
      this.io.reads++;
      this.io.readBytes += length;
      if (this.readMs > 0) await this.world.clock.sleep(this.readMs);
      return await read(id, offset, length);
    };
    blobs.put = (chunks, options) => {
      // Journal records are the guest's flushes, and do not depend on the engine's choices.
      if (chunks[0]?.toString('latin1', 0, 4) === 'PVLB') return put(chunks, options);
      this.io.puts++;
      for (const chunk of chunks) this.io.putBytes += chunk.length;
      return put(chunks, options);
    };
  }

  /** A volume that was written once, in order. */
  static async filled(...options: ConstructorParameters<typeof AgedVolume>): Promise<AgedVolume> {
    const aged = new AgedVolume(...options);
    await aged.world.addVolume(aged.sizeBytes);
    await aged.reopen();
    let next = 0;
    await aged.overwrite(aged.stamps.length, () => next++);
    await aged.idle(10);
    return aged;
  }

  get volume(): Volume {
    if (this.opened === undefined) throw new Error('The volume is not open');
    return this.opened;
  }

  /** The size of all blobs, as a multiple of the volume's. */
  get space(): number {
    const blobs = [...this.world.store.contents.values()];
    return blobs.reduce((sum, { length }) => sum + length, 0) / this.sizeBytes;
  }

  settled<T>(work: Promise<T>): Promise<T> {
    return advanceUntilSettled(this.world.clock, work);
  }

  /** With a new engine, whose cache is empty. */
  async reopen(context: Partial<EngineContext> = {}): Promise<void> {
    if (this.opened !== undefined) await this.settled(this.opened.close());
    const engine = await this.world.engine();
    this.opened = await Volume.open({ ...engine.context, ...context }, volumeId);
  }

  async write(at: number): Promise<void> {
    const data = Buffer.allocUnsafe(page).fill(at);
    data.writeUInt32LE(++this.writes);
    if (!this.volume.writeNow(at * page, data, 0, page))
      await this.settled(this.volume.write(at * page, data, 0, page));
    this.stamps[at] = this.writes;
  }

  /** Flushes every segment's worth. Returns the largest `space` meanwhile. */
  async overwrite(
    count: number,
    pick = () => this.random.below(this.stamps.length),
  ): Promise<number> {
    let spaceMax = 0;
    for (let done = 1; done <= count; done++) {
      await this.write(pick());
      if (done % 64 !== 0) continue;
      await this.settled(this.volume.flush());
      spaceMax = Math.max(spaceMax, this.space);
    }
    return spaceMax;
  }

  idle(seconds: number): Promise<void> {
    return this.world.clock.advance(seconds * 1000);
  }

  /** Reads all pages in order. Returns those that are wrong, and the blob reads that it took. */
  async scan(): Promise<{ readonly wrong: number[]; readonly reads: number }> {
    const [before, data] = [this.io.reads, Buffer.alloc(this.sizeBytes)];
    for (let at = 0; at < data.length; at += 16 * page)
      if (!this.volume.readNow(at, 16 * page, data, at))
        await this.volume.read(at, 16 * page, data, at);
    const isRight = (at: number) =>
      data.readUInt32LE(at * page) === this.stamps[at] && data[(at + 1) * page - 1] === at % 256;
    const wrong = [...this.stamps.keys()].filter((at) => !isRight(at));
    return { wrong, reads: this.io.reads - before };
  }
}
