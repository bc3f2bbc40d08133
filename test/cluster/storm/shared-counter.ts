/**
 * A counter that several clients increment by conditional writes through both API nodes. Each value
 * is acknowledged at most once, and no read returns less than an acknowledged value.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Random } from '#common';
import { unanswered } from './figures.ts';
import type { StormClient } from './storm-client.ts';

const clients = 3;
const path = '/s3/counter';

export class SharedCounter {
  readonly wrong: string[] = [];
  private readonly client: StormClient;
  /** The client to which each value was acknowledged. */
  private readonly owners = new Map<number, number>();
  private highest = 0;
  private unsure = 0;

  constructor(client: StormClient) {
    this.client = client;
  }

  get acknowledged(): number {
    return this.owners.size;
  }

  async prepare(): Promise<void> {
    const { status } = await this.client.request('s3', 'prepare', {
      method: 'PUT',
      path,
      body: '0',
    });
    if (status !== 200) throw new Error(`${path}: ${status}`);
  }

  async run(restMs: number, random: Random, signal: AbortSignal): Promise<void> {
    await Promise.all(
      Array.from({ length: clients }, async (_, client) => {
        while (!signal.aborted) {
          await this.countOn(client);
          await sleep(restMs * 2 * random.unit());
        }
      }),
    );
  }

  private async countOn(client: number): Promise<void> {
    const read = await this.read();
    if (read === undefined) return;
    const next = read.number + 1;
    const headers = { 'if-match': read.etag };
    const put = { method: 'PUT', path, headers, body: String(next) };
    const { status } = await this.client.request('s3', 'put if match', put);
    // 409 means repeated contention, and the write may still have taken effect.
    if (status === unanswered || status >= 500 || status === 409) this.unsure += 1;
    else if (status === 200) this.take(next, client);
    else if (status !== 412) this.wrong.push(`counting to ${next} was answered ${status}`);
  }

  private take(number: number, client: number): void {
    const other = this.owners.get(number);
    if (other !== undefined)
      this.wrong.push(
        `both client ${other} and client ${client} were told that ${number} is theirs`,
      );
    this.owners.set(number, client);
    this.highest = Math.max(this.highest, number);
  }

  private async read(): Promise<{ number: number; etag: string } | undefined> {
    const least = this.highest;
    const { status, headers, body } = await this.client.request('s3', 'get', {
      method: 'GET',
      path,
    });
    if (status === unanswered || status >= 500) return undefined;
    const number = Number(body.toString());
    if (status !== 200 || !(number >= least))
      this.wrong.push(`the counter was at ${least} and is read as ${status} ${body}`);
    return { number, etag: String(headers.etag) };
  }

  /** After recovery, each increment must be acknowledged or have an unknown outcome. */
  async check(): Promise<readonly string[]> {
    const read = await this.read();
    if (read === undefined) return [...this.wrong, 'the counter cannot be read in the end'];
    if (read.number > this.owners.size + this.unsure)
      this.wrong.push(
        `counted ${this.owners.size} times and ${this.unsure} perhaps: ${read.number}`,
      );
    return this.wrong;
  }
}
