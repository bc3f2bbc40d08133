/** Sequential NBD readers of snapshots, which often disconnect midway. */
import type { Gateway } from './gateway.ts';
import { NbdDisk } from './nbd-client.ts';
import { type Stamp, sectorBytes, stampsIn } from './stamps.ts';
import type { TenantParts } from './tenant-parts.ts';
import type { Point, VolumeModel } from './volume-model.ts';

const stepSectors = 64;

interface Visit {
  readonly volume: VolumeModel;
  readonly point: Point;
  readonly gateway: Gateway;
}

export class SnapshotReaders {
  private readonly parts: TenantParts;

  constructor(parts: TenantParts) {
    this.parts = parts;
  }

  async whole(volume: VolumeModel, point: Point): Promise<void> {
    await this.read({ volume, point, gateway: volume.home }, point.content.length);
  }

  /** Reads the whole snapshot or a random prefix. */
  async some(visit: Visit): Promise<void> {
    const { random } = this.parts;
    const { length } = visit.point.content;
    await this.read(visit, random.below(2) === 0 ? length : random.below(length));
  }

  private async read({ volume, point, gateway }: Visit, sectors: number): Promise<void> {
    const { time, seeds, report } = this.parts;
    const disk = new NbdDisk({
      time,
      random: seeds(),
      report,
      connect: gateway.connect.bind(gateway),
      exportName: `${volume.id}@${point.id}`,
    });
    await disk.ready;
    const seen: (Stamp | undefined)[] = [];
    while (seen.length < sectors) {
      const count = Math.min(stepSectors, point.content.length - seen.length);
      const bytes = await disk.read(seen.length * sectorBytes, count * sectorBytes);
      seen.push(...stampsIn(bytes, seen.length));
    }
    const { content, bounds } = point;
    const isWhole = seen.length === content.length;
    const wrong = isWhole ? content.settle(seen, bounds) : content.misread(0, seen, bounds);
    if (wrong !== undefined)
      report(`snapshot ${point.id} of volume ${volume.number} at ${gateway.name}: ${wrong}`);
    if (isWhole) disk.leave();
    else disk.vanish();
  }
}
