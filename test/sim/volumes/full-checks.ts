/** Checks that trims, opens, reads and deletions succeed while every disk is full. */
import { randomUuid } from '#common';
import { segmentBlobId } from '../../../block-gateway/engine/segments/blob-names.ts';
import { blobsOn, whileFull } from '../simulation/full-disks.ts';
import type { Controllers } from './controllers.ts';
import type { Gateway } from './gateway.ts';
import { NbdDisk } from './nbd-client.ts';
import type { Operations } from './operations.ts';
import type { SnapshotReaders } from './snapshot-readers.ts';
import { sectorBytes, stamped, stampsIn } from './stamps.ts';
import type { TenantParts } from './tenant-parts.ts';
import type { VolumeModel } from './volume-model.ts';

export interface FullCheckParts extends TenantParts {
  readonly controllers: Controllers;
  readonly operations: Operations;
  readonly visits: SnapshotReaders;
  readonly volumes: readonly VolumeModel[];
  /** Reports a violation if the work does not finish. */
  readonly ends: (what: string, work: Promise<unknown>) => Promise<void>;
}

const scratchBytes = 512 * 1024;
const pieceBytes = 16 * 1024;
const segmentsMax = 100;
const epochsMax = 10;
const freeingMs = 20_000;
/** Small enough to fit in the segment buffers. */
const writersMax = 2;
const writtenSectorsMax = 48;

export class FullChecks {
  private readonly parts: FullCheckParts;

  constructor(parts: FullCheckParts) {
    this.parts = parts;
  }

  async run(): Promise<void> {
    const { gateways, random, volumes, visits, operations, ends } = this.parts;
    const home = gateways[random.below(gateways.length)];
    if (home === undefined) return;
    const scratch = await this.createScratch(home);
    await whileFull(this.parts, async () => {
      await ends('a trim on full disks', this.trim(scratch, home));
      await ends('a deletion on full disks', this.delete(scratch, home));
      for (const volume of volumes.slice(0, writersMax))
        await ends(`a write to volume ${volume.number} on full disks`, this.write(volume));
      if (random.below(2) === 0) await this.restartGateways();
      for (const volume of volumes) {
        await ends(`reading volume ${volume.number} on full disks`, this.read(volume));
        for (const point of volume.points.values())
          await ends(`reading snapshot ${point.id} on full disks`, visits.whole(volume, point));
      }
      await ends('a deletion on full disks', operations.deleteSomething());
    });
  }

  private async createScratch(home: Gateway): Promise<string> {
    const { controllers, random, report } = this.parts;
    const id = randomUuid(random);
    async function* stream() {
      for (let at = 0; at < scratchBytes; at += pieceBytes) yield random.bytes(pieceBytes);
    }
    const wanted = { id, name: 'scratch', project: 'p', sizeBytes: scratchBytes };
    const outcome = await controllers.operate('create a scratch volume', { id, home }, (service) =>
      service.create({ ...wanted, from: { stream: stream() } }),
    );
    if ('refused' in outcome) report(`a scratch volume is refused: ${outcome.refused.message}`);
    return id;
  }

  /** Trims three quarters of every piece, so that no segment dies without compaction. */
  private async trim(id: string, home: Gateway): Promise<void> {
    await this.expectFreed('a trim', { id, bytes: scratchBytes / 2 }, async () => {
      const disk = await this.connect(id, home);
      for (let at = 0; at < scratchBytes; at += pieceBytes)
        await disk.zero(at, (pieceBytes * 3) / 4, at % (2 * pieceBytes) === 0 ? 'trim' : 'zeroes');
      await disk.flush();
      disk.leave();
      await this.parts.time.sleep(freeingMs);
    });
  }

  private async delete(id: string, home: Gateway): Promise<void> {
    await this.expectFreed('a deletion', { id, bytes: scratchBytes / 8 }, async () => {
      await this.parts.controllers.operate('delete the scratch volume', { id, home }, (service) =>
        service.delete(id, { force: true }),
      );
    });
  }

  private async expectFreed(
    what: string,
    { id, bytes }: { readonly id: string; readonly bytes: number },
    work: () => Promise<void>,
  ): Promise<void> {
    const { machines, report } = this.parts;
    // Other volumes and the replicator use freed space at once, so count only this volume.
    const ids = new Set<string>();
    for (let number = 1; number <= segmentsMax; number++)
      for (let epoch = 1; epoch <= epochsMax; epoch++)
        ids.add(segmentBlobId({ volume: id, number, epoch }));
    // Count each segment once: one written while a device was suspended has only two replicas.
    const storedBytes = async () => {
      const lengths = new Map((await blobsOn(machines)).map((blob) => [blob.id, blob.length]));
      return [...ids].reduce((sum, segment) => sum + (lengths.get(segment) ?? 0), 0);
    };
    const before = await storedBytes();
    await work();
    const freed = before - (await storedBytes());
    if (freed < bytes) report(`${what} on full disks frees ${freed} bytes, not ${bytes}`);
  }

  /** Leaves the gateway with writes that it cannot store. */
  private async write(volume: VolumeModel): Promise<void> {
    const { random, moments } = this.parts;
    const count = 1 + random.below(writtenSectorsMax);
    const first = random.below(volume.sectors - count);
    const disk = await this.connect(volume.id, volume.home);
    const stamp = volume.nextStamp();
    const write = volume.begin({ first, count }, stamp);
    await disk.write(first * sectorBytes, stamped(stamp, first, count));
    write.answered = moments.next();
    disk.leave();
  }

  private async restartGateways(): Promise<void> {
    for (const gateway of this.parts.gateways) {
      this.parts.note(`kill ${gateway.name}`);
      gateway.kill();
      await gateway.start();
    }
  }

  private async read(volume: VolumeModel): Promise<void> {
    const { moments, report } = this.parts;
    const disk = await this.connect(volume.id, volume.home);
    const from = moments.next();
    const seen = stampsIn(await disk.read(0, volume.sectors * sectorBytes), 0);
    const wrong = volume.content.misread(0, seen, { from, until: moments.next() });
    if (wrong !== undefined) report(`volume ${volume.number} on full disks: ${wrong}`);
    disk.leave();
  }

  private async connect(exportName: string, gateway: Gateway): Promise<NbdDisk> {
    const { time, seeds, report } = this.parts;
    const connect = gateway.connect.bind(gateway);
    const disk = new NbdDisk({ time, random: seeds(), report, connect, exportName });
    await disk.ready;
    return disk;
  }
}
