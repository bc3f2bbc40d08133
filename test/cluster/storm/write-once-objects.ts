/** Write-once objects whose replicas get corrupted. No read may return corrupt bytes. */
import { setTimeout as sleep } from 'node:timers/promises';
import { unanswered } from './figures.ts';
import { bodyOf, writeOf } from './labelled-body.ts';
import type { StormClient } from './storm-client.ts';

/** An inline body, a blob in the log, and a blob with its own file. */
const lengths = [3000, 100_000, 1_200_000];
const count = 45;
const write = 1;
/** Up to the number of the first block, and the space after it. */
const markerBytes = 14;

export class WriteOnceObjects {
  readonly wrong: string[] = [];
  private readonly client: StormClient;
  private readonly flipped = new Set<string>();
  private readonly names = Array.from({ length: count }, (_, at) => `kept/${at}`);

  constructor(client: StormClient) {
    this.client = client;
  }

  async prepare(): Promise<void> {
    for (const [at, name] of this.names.entries()) {
      const body = bodyOf(name, write, lengths[at % lengths.length] ?? 0);
      const put = { method: 'PUT', path: `/s3/${name}`, body };
      const { status } = await this.client.request('s3', 'prepare', put);
      if (status !== 200) throw new Error(`${name}: ${status}`);
    }
  }

  /** Yields the leading bytes of each object that was not yet used for this device. */
  *markersFor(device: string): Generator<string> {
    for (const name of this.names) {
      const key = `${device} ${name}`;
      if (this.flipped.has(key)) continue;
      this.flipped.add(key);
      yield bodyOf(name, write, markerBytes).toString('latin1');
    }
  }

  async watch(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      for (const name of this.names) {
        if (signal.aborted) return;
        await this.check(name);
        await sleep(300);
      }
    }
  }

  async checkAll(): Promise<readonly string[]> {
    for (const name of this.names) await this.check(name);
    return this.wrong;
  }

  private async check(name: string): Promise<void> {
    const get = { method: 'GET', path: `/s3/${name}` };
    const { status, body } = await this.client.request('s3', 'get kept', get);
    if (status === unanswered || status >= 500) return;
    if (status !== 200 || writeOf(name, body, 0) !== write)
      this.wrong.push(`${name}: ${status}, ${body.length} B: ${body.toString('latin1', 0, 64)}`);
  }
}
