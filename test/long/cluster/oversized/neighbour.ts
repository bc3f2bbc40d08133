/** Measures a request's effect on the cloud's memory and on another project's latency. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client, go, request, u32 } from '../../../../block-gateway/testing/raw-nbd-client.ts';
import type { TestCloud } from '../../../support/cloud.ts';
import { S3Client } from '../../../support/s3-client.ts';

export interface Effects {
  readonly peakMib: number;
  /** Maximum latencies. */
  readonly getMs: number;
  readonly flushMs: number;
}

const block = Buffer.alloc(4_096, 'x');
const [nbdWrite, nbdFlush] = [1, 3];
const replyBytes = 16;
/** Greeting, export information, block sizes, acknowledgement. */
const handshakeBytes = 18 + 32 + 34 + 20;
const pauseMs = 10;

export class Neighbour {
  private readonly pids: readonly number[];
  private readonly s3: S3Client;
  private readonly nbd: Client;
  private received = 0;

  private constructor(cloud: TestCloud) {
    this.pids = familyOf(cloud.info.pid);
    this.s3 = new S3Client(cloud.info.endpoints.s3, cloud.info.s3, { pooled: true });
    this.nbd = new Client(join(cloud.data, 'run', 'nbd.sock'));
  }

  static async open(cloud: TestCloud): Promise<Neighbour> {
    const create = ['volume', 'create', '--name', 'disk', '--size', '64MiB', '--export', '--json'];
    const uri = new URL(JSON.parse(await cloud.pileus(create)).nbd);
    const neighbour = new Neighbour(cloud);
    await neighbour.s3.send({ method: 'PUT', path: '/neighbour' });
    await neighbour.s3.send({ method: 'PUT', path: '/neighbour/small', body: block });
    neighbour.nbd.send(u32(3), go(decodeURIComponent(uri.pathname.slice(1))));
    neighbour.received = (await neighbour.nbd.until(handshakeBytes)).length;
    return neighbour;
  }

  close(): void {
    this.s3.close();
    this.nbd.socket.destroy();
  }

  async beside<T>(work: () => Promise<T>): Promise<Effects & { readonly result: T }> {
    let isDone = false;
    const highest = async (measure: () => Promise<number>) => {
      let found = 0;
      for (; !isDone; await sleep(pauseMs)) found = Math.max(found, await measure());
      return found;
    };
    const [peakMib, getMs, flushMs, result] = await Promise.all([
      highest(async () => this.pids.reduce((sum, pid) => sum + residentMib(pid), 0)),
      highest(() => this.get()),
      highest(() => this.flush()),
      work().finally(() => {
        isDone = true;
      }),
    ]);
    return { peakMib, getMs, flushMs, result };
  }

  private async get(): Promise<number> {
    const startedMs = performance.now();
    const { status } = await this.s3.send({ method: 'GET', path: '/neighbour/small' });
    if (status !== 200) throw new Error(`The neighbour's GET answered ${status}`);
    return performance.now() - startedMs;
  }

  private async flush(): Promise<number> {
    await this.command(request({ type: nbdWrite, length: block.length }), block);
    const startedMs = performance.now();
    await this.command(request({ type: nbdFlush }));
    return performance.now() - startedMs;
  }

  private async command(...pieces: Buffer[]): Promise<void> {
    const at = this.received;
    this.received += replyBytes;
    const error = (await this.nbd.send(...pieces).until(this.received)).readUInt32BE(at + 4);
    if (error !== 0) throw new Error(`The neighbour's volume answered error ${error}`);
  }
}

function familyOf(pid: number): number[] {
  const children = fs.readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8');
  return [pid, ...(children.match(/\d+/g) ?? []).flatMap((child) => familyOf(Number(child)))];
}

/** Fails for a process that has ended, which no request may cause. */
const residentMib = (pid: number): number =>
  Number(/VmRSS:\s+(\d+) kB/.exec(fs.readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1_024;
