/** A test fixture: one gateway with the expiry job, and volumes whose content it knows. */
import { JumpingClock } from '#common/testing/jumping-clock';
import type { BlockGatewaySettings } from '../settings.ts';
import type { CreateVolume } from '../volumes/service.ts';
import type { VolumesOfGateway } from '../volumes/volumes.ts';
import { smallSettings } from './engine-fixture.ts';
import { Gateways, runToIdle } from './gateways.ts';
import { MemoryStore } from './memory-store.ts';

export const { segmentBytes } = smallSettings;
/** The size of a volume, in segments. */
export const segments = 16;

export class PinnedCloud {
  readonly clock: JumpingClock;
  readonly cluster: Gateways;
  readonly volumes: VolumesOfGateway;

  private constructor(clock: JumpingClock, cluster: Gateways, volumes: VolumesOfGateway) {
    [this.clock, this.cluster, this.volumes] = [clock, cluster, volumes];
  }

  static async start(changed: Partial<BlockGatewaySettings> = {}): Promise<PinnedCloud> {
    const clock = new JumpingClock();
    const settings = { ...smallSettings, cacheBytes: 0, leaseMs: 600_000 };
    const cluster = new Gateways({ ...settings, ...changed }, new MemoryStore(), clock);
    return new PinnedCloud(clock, cluster, (await cluster.start()).volumes);
  }

  /** The stored segments that are full. */
  get stored(): number {
    const blobs = [...this.cluster.store.contents.values()];
    return blobs.filter(({ length }) => length > segmentBytes).length;
  }

  get expiryRows(): string[] {
    const refs = [...this.cluster.store.rows.values()].map(({ ref }) => ref);
    return refs.filter(({ partition }) => partition === 'expiry').map(({ sort }) => sort);
  }

  async create(more: Partial<CreateVolume> = {}): Promise<string> {
    const request = { name: 'v', project: 'p', sizeBytes: segments * segmentBytes, ...more };
    return (await this.cluster.ended(this.volumes.create(request))).id;
  }

  /** Fills the first `count` segments' worth with the stamp. */
  async write(id: string, stamp: number, count = segments): Promise<void> {
    const { volume, release } = await this.volumes.open(id);
    const data = Buffer.alloc(count * segmentBytes, stamp);
    await this.cluster.ended(volume.write(0, data, 0, data.length).then(() => volume.settle()));
    release();
  }

  /** The stamp of each segment's worth. */
  async read(id: string, at?: Parameters<VolumesOfGateway['openReadOnly']>[1]): Promise<string> {
    const { volume, release } = await this.volumes.openReadOnly(id, at);
    const data = Buffer.alloc(volume.sizeBytes);
    await volume.read(0, data.length, data, 0).finally(release);
    return Array.from({ length: segments }, (_, index) => data[index * segmentBytes]).join('');
  }

  /** Lets the time pass, runs the job, and waits until the volumes that it opened are closed. */
  async expireAfter(seconds: number): Promise<void> {
    await this.clock.advance(seconds * 1000);
    await this.cluster.ended(runToIdle(this.volumes.expiry.work()));
    await this.clock.advance(30_000);
  }
}
