/** Objects that share the blobs of others, and must outlive changes to their sources. */
import type { ObjectRef, ObjectService } from '#objects';
import { account, type ObjectClient } from './object-clients.ts';
import { readObject } from './read-object.ts';

export const borrowersContainer = 'borrowers';
const borrowersMax = 12;
const restMsMax = 20_000;

export class Borrowers {
  private readonly client: ObjectClient;
  /** The acknowledged objects that no client tried to delete, with their expected writes. */
  private readonly kept = new Map<string, number | undefined>();
  private count = 0;

  constructor(client: ObjectClient) {
    this.client = client;
  }

  async run(forMs: number): Promise<void> {
    const { time, random } = this.client.parts;
    for (const untilMs = time.monotonicMs() + forMs; time.monotonicMs() < untilMs;) {
      await time.sleep(random.unit() * restMsMax);
      await this.lend();
      if (this.kept.size > borrowersMax) await this.remove();
    }
  }

  /** One source in three is another borrower, which is deleted concurrently. */
  private async lend(): Promise<void> {
    const { client, kept } = this;
    const name = `borrower-${this.count++}`;
    const isChain = kept.size > 0 && client.parts.random.below(3) === 0;
    const owner = client.some(client.parts.names());
    const [box, from] = isChain
      ? [borrowersContainer, client.some([...kept.keys()])]
      : [owner.box.name, owner.name];
    const write = isChain ? kept.get(from) : undefined;
    const lent = this.client.attempt(async (service) =>
      service.objects.lend({
        sources: [await refOf(service, from, box)],
        target: await refOf(service, name),
      }),
    );
    if (isChain) await this.remove(from);
    if ((await lent) === undefined) return;
    kept.set(name, write);
    await this.client.attempt((service) => this.check(service, name));
  }

  private async remove(name = this.client.some([...this.kept.keys()])): Promise<void> {
    const { time, random } = this.client.parts;
    this.kept.delete(name);
    await time.sleep(random.unit() * 30);
    await this.client.attempt(async (service) =>
      service.objects.delete(await refOf(service, name)),
    );
  }

  async checkAll(service: ObjectService): Promise<void> {
    for (const name of this.kept.keys()) await this.check(service, name);
  }

  private async check(service: ObjectService, name: string): Promise<void> {
    const { contents, report } = this.client.parts;
    const result = await readObject(service, contents, await refOf(service, name));
    const before = this.kept.get(name);
    if ('wrong' in result) report(`${name}: ${result.wrong}`);
    else if (result.write === undefined || result.write !== (before ?? result.write))
      report(`${name} reads as ${result.write}, not ${before}`);
    else this.kept.set(name, result.write);
  }
}

async function refOf(
  service: ObjectService,
  name: string,
  box = borrowersContainer,
): Promise<ObjectRef> {
  return { container: await service.containers.open(account, box), name };
}
