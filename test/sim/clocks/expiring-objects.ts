/** Objects with an expiry time, which must stay until the true time and be freed afterwards. */
import { isFailure, type Random, silentLogger, type VirtualClock } from '#common';
import type { ObjectService } from '#objects';
import { Expirer, queueExpiry } from '../../../proxy/swift/objects/expirer.ts';
import type { ObjectApiNode } from '../objects/object-api-node.ts';
import { account } from '../objects/object-clients.ts';

export interface ExpiringObjectsParts {
  readonly time: VirtualClock;
  readonly random: Random;
  readonly fronts: readonly ObjectApiNode[];
  /** The skew that the nodes do not notice. */
  readonly skewMs: number;
  readonly report: (violation: string) => void;
}

export const expiringContainer = 'expiring';
const everyMs = 40_000;
const lifeSMax = 600;

export class ExpiringObjects {
  private readonly parts: ExpiringObjectsParts;
  /** The expiry of each acknowledged object. */
  private readonly objects = new Map<string, number>();
  private count = 0;

  constructor(parts: ExpiringObjectsParts) {
    this.parts = parts;
  }

  async run(forMs: number): Promise<void> {
    const { time, random, fronts } = this.parts;
    const untilMs = time.monotonicMs() + forMs;
    while (time.monotonicMs() < untilMs) {
      await time.sleep(2 * everyMs * random.unit());
      const front = fronts[random.below(fronts.length)];
      try {
        await front?.ask(async (service) => {
          await this.put(service, front);
          await expire(service, front);
          await this.checkKept(service);
        });
      } catch (error) {
        if (!isFailure(error)) throw error;
      }
    }
  }

  /** No fault may be active. */
  async checkFreed(service: ObjectService): Promise<void> {
    const { time, fronts, skewMs, report } = this.parts;
    const passedMs = time.nowUs() / 1000 - skewMs - 2_000;
    if (fronts[0] !== undefined) await expire(service, fronts[0]);
    const container = await service.containers.open(account, expiringContainer);
    const { entries } = await service.containers.list(container, { limit: 1_000 });
    for (const [name, deleteAtS] of this.objects) {
      if (deleteAtS * 1000 > passedMs) continue;
      if (entries.some((entry) => entry.name === name)) report(`expired ${name} is not freed`);
      this.objects.delete(name);
    }
  }

  private async put(service: ObjectService, front: ObjectApiNode): Promise<void> {
    const { time, random, skewMs } = this.parts;
    const name = `object-${this.count++}`;
    const deleteAtS = Math.floor(time.nowUs() / 1e6) + random.below(lifeSMax);
    const container = await service.containers.open(account, expiringContainer);
    const address = { account, container: expiringContainer, object: name };
    const parts = { objects: service, clock: front.serviceClock() };
    await queueExpiry(parts, address, deleteAtS, { frees: false });
    await service.objects.put({ container, name, body: Buffer.alloc(1), deleteAtS });
    // The expirer may have dropped the note of an upload that outlasted its expiry.
    if (time.nowUs() / 1000 + skewMs < deleteAtS * 1000) this.objects.set(name, deleteAtS);
  }

  private async checkKept(service: ObjectService): Promise<void> {
    const { time, skewMs, report } = this.parts;
    const isLive = (deleteAtS: number) => time.nowUs() / 1000 + skewMs < deleteAtS * 1000;
    const container = await service.containers.open(account, expiringContainer);
    for (const [name, deleteAtS] of [...this.objects].slice(-3))
      await service.objects.head({ container, name }).catch((error: unknown) => {
        if (!isFailure(error, 'missing')) throw error;
        if (isLive(deleteAtS)) report(`${name} expired early`);
      });
  }
}

async function expire(objects: ObjectService, front: ObjectApiNode): Promise<void> {
  const expirer = new Expirer({ objects, clock: front.serviceClock(), log: silentLogger });
  while ((await expirer.step()) === 'busy');
}
