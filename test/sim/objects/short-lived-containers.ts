/** Races a container's deletion against its first write. An acknowledged object must survive. */
import { isFailure } from '#common';
import type { ObjectService } from '#objects';
import { account, type ObjectClient } from './object-clients.ts';
import { readObject } from './read-object.ts';
import { ignoringFailures } from './refused-by.ts';

const restMsMax = 30_000;
/** Longer than a deletion takes, and than a container stays cached. */
const apartMsMax = 3_000;
const name = 'only';

export class ShortLivedContainers {
  private readonly client: ObjectClient;
  /** Container → the write that was acknowledged into it. */
  private readonly written = new Map<string, number>();
  private count = 0;

  constructor(client: ObjectClient) {
    this.client = client;
  }

  async run(forMs: number): Promise<void> {
    const { time, random } = this.client.parts;
    for (const untilMs = time.monotonicMs() + forMs; time.monotonicMs() < untilMs;) {
      await time.sleep(random.unit() * restMsMax);
      const box = `brief-${this.count++}`;
      await this.client.attempt(({ containers }) => containers.create({ account, name: box }));
      if (this.count % 4 === 0) await this.recreate(box);
      else await Promise.all([this.write(box), this.remove(box)]);
    }
  }

  /** Recreates a container that every API node has cached. All must find the new object. */
  private async recreate(box: string): Promise<void> {
    const { fronts, contents, report } = this.client.parts;
    const read = async (service: ObjectService) =>
      await readObject(service, contents, {
        container: await service.containers.open(account, box),
        name,
      });
    const readAll = () =>
      Promise.all(fronts.map((front) => ignoringFailures(() => front.ask(read))));
    await readAll();
    const { write, bytes } = contents.make(100);
    const outcome = await this.client.attempt(async ({ containers, objects }) => {
      await containers.delete(account, box);
      const { container } = await containers.create({ account, name: box });
      return await objects.put({ container, name, body: bytes });
    });
    if (outcome === undefined) return;
    this.written.set(box, write);
    for (const result of await readAll())
      if (result !== undefined && !('write' in result && result.write === write))
        report(`${box}/${name} is ${JSON.stringify(result)} after recreation, not ${write}`);
  }

  private pause(): Promise<void> {
    const { time, random } = this.client.parts;
    return time.sleep(random.unit() * random.unit() * apartMsMax);
  }

  private async write(box: string): Promise<void> {
    const { write, bytes } = this.client.parts.contents.make(this.client.length());
    const outcome = await this.client.attempt(async ({ containers, objects }) => {
      const container = await containers.open(account, box);
      await this.pause();
      return await objects.put({ container, name, body: bytes });
    });
    if (outcome !== undefined) this.written.set(box, write);
  }

  private async remove(box: string): Promise<void> {
    await this.pause();
    await this.client.attempt(({ containers }) => containers.delete(account, box));
  }

  async checkAll(service: ObjectService): Promise<void> {
    const { contents, report } = this.client.parts;
    for (const [box, write] of this.written)
      try {
        const container = await service.containers.open(account, box);
        const result = await readObject(service, contents, { container, name });
        if (!('write' in result) || result.write !== write)
          report(`${box}/${name} is ${JSON.stringify(result)}, not ${write}`);
      } catch (error) {
        if (!isFailure(error, 'missing')) throw error;
        report(`${box} was deleted with write ${write} in it`);
      }
    this.written.clear();
  }
}
