/** Amazon's SDK and QEMU at a cluster's shared address. A request fails after their retries. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { S3 } from '@aws-sdk/client-s3';
import { expect } from 'vitest';
import { systemCodeOf } from '#common';
import { noise } from '#common/testing/noise';
import { until } from '#common/testing/until';
import type { TestMachine } from '../machines/test-machine.ts';

interface Stored {
  readonly Bucket: string;
  readonly Key: string;
  readonly VersionId?: string | undefined;
}

const bodyOf = (n: number) => noise(n % 2 === 0 ? 200_000 : 3_000, `${n}`);
const blockOf = (n: number) => `-P ${1 + (n % 255)} ${4096 * n} 4k`;

/** Which device has which mark. Data fragments hold an object's bytes as they are. */
export async function findMarks(
  machines: readonly TestMachine[],
  series: string,
): Promise<Set<string>> {
  const found = await Promise.all(
    machines.map((one) =>
      one.sh(`cd ${one.data}/devices; grep -RaoE '${series}-[0-9-]+\\.' * || test $? = 1`),
    ),
  );
  const lines = found.flatMap((text) => text.split('\n').filter(Boolean));
  return new Set(lines.map((line) => line.replace(/\/.*:/, ' ')));
}

export class CheckedLoad {
  private readonly failures: string[] = [];
  /** The number of each body, or undefined after a deletion. */
  private readonly stored = new Map<Stored, number | undefined>();
  private readonly s3: S3;
  private readonly qemu;
  private readonly answers: AsyncIterator<string>;
  private loops: Promise<unknown> = Promise.resolve();
  private isRunning = false;
  private rounds = 0;
  private blocks = 0;

  private constructor(s3: S3, nbd: URL) {
    this.s3 = s3;
    const server = `server.type=inet,server.host=${nbd.hostname},server.port=${nbd.port}`;
    const volume = `driver=nbd,${server},export=${nbd.pathname.slice(1)},reconnect-delay=600`;
    this.qemu = spawn('sh', ['-c', 'exec qemu-io --image-opts "$0" 2>&1', volume]);
    const lines = createInterface({ input: this.qemu.stdout });
    this.answers = lines[Symbol.asyncIterator]();
  }

  /** The cluster must have the storage policy `coded`. */
  static async create(machine: TestMachine): Promise<CheckedLoad> {
    const { endpoints, s3: keys } = await machine.info();
    const s3 = new S3({
      endpoint: endpoints.s3,
      region: 'us-east-1',
      forcePathStyle: true,
      credentials: { accessKeyId: keys.access_key, secretAccessKey: keys.secret_key },
    });
    // Release 0.5 refuses connections for 50 ms or more when it gives up the address, which can
    // outlast both quick retries of this SDK. The load pauses then, as the manual advises.
    s3.middlewareStack.add(
      (next) => (request) =>
        next(request).catch(async (error: unknown) => {
          if (systemCodeOf(error) === 'ECONNREFUSED') await sleep(2_000);
          throw error;
        }),
      { step: 'deserialize' },
    );
    const coded = { LocationConstraint: ':coded' as never };
    await s3.createBucket({ Bucket: 'coded', CreateBucketConfiguration: coded });
    await s3.createBucket({ Bucket: 'locked', ObjectLockEnabledForBucket: true });
    await s3.putObjectLockConfiguration({
      Bucket: 'locked',
      ObjectLockConfiguration: {
        ObjectLockEnabled: 'Enabled',
        Rule: { DefaultRetention: { Mode: 'COMPLIANCE', Days: 1 } },
      },
    });
    await s3.createBucket({ Bucket: 'versioned' });
    await s3.putBucketVersioning({
      Bucket: 'versioned',
      VersioningConfiguration: { Status: 'Enabled' },
    });
    const create = ['volume', 'create', '--name', 'disk', '--size', '64MiB', '--export', '--json'];
    return new CheckedLoad(s3, new URL(JSON.parse(await machine.pileus(create)).nbd));
  }

  /** Stores coded objects with a mark for `findMarks` in every 10 kB, and returns their number. */
  async storeMarked(series: string): Promise<number> {
    for (let n = 0; n < 16; n++) {
      const Body = noise(200_000, `${series}-${n}`);
      for (let at = 0; at < Body.length; at += 10_000) Body.write(`${series}-${n}-${at}.`, at);
      await this.s3.putObject({ Bucket: 'coded', Key: `${series}-${n}`, Body });
    }
    return 16 * 20;
  }

  /** Returns when each client has written. */
  async start(): Promise<void> {
    this.isRunning = true;
    const loop = async (step: () => Promise<void>) => {
      for (; this.isRunning; await sleep(400))
        await step().catch((error) => this.failures.push(`${new Date().toISOString()} ${error}`));
    };
    this.loops = Promise.all([loop(() => this.writeObjects()), loop(() => this.writeBlock())]);
    await this.untilProgress();
  }

  async stop(): Promise<void> {
    await this.untilProgress();
    this.isRunning = false;
    await this.loops;
  }

  async expectIntact(): Promise<void> {
    expect(this.failures).toEqual([]);
    for (const [object, n] of this.stored) {
      const read = this.s3.getObject(object).then(({ Body }) => Body?.transformToByteArray());
      if (n === undefined) await expect(read).rejects.toMatchObject({ name: 'NoSuchKey' });
      else expect(bodyOf(n).equals((await read) ?? Buffer.alloc(0)), object.Key).toBe(true);
    }
    const locked = [...this.stored.keys()].find(({ Bucket }) => Bucket === 'locked') as Stored;
    await expect(this.s3.deleteObject(locked)).rejects.toMatchObject({ name: 'AccessDenied' });
    for (let n = 0; n < this.blocks; n++) await this.ask(`read ${blockOf(n)}`);
    process.stdout.write(`${this.stored.size} objects and ${this.blocks} blocks are intact\n`);
  }

  async close(): Promise<void> {
    this.isRunning = false;
    this.s3.destroy();
    if (this.qemu.kill('SIGKILL')) await once(this.qemu, 'exit');
  }

  private async untilProgress(): Promise<void> {
    const { rounds, blocks } = this;
    await until(
      () => ({ s3: this.rounds > rounds + 1, nbd: this.blocks > blocks }),
      ({ s3, nbd }) => this.failures.length > 0 || (s3 && nbd),
    );
  }

  private async writeObjects(): Promise<void> {
    const n = this.rounds++;
    for (const Bucket of ['coded', 'versioned', 'locked']) {
      const Key = Bucket === 'coded' ? `${n}` : `${n % 3}`;
      const { VersionId } = await this.s3.putObject({ Bucket, Key, Body: bodyOf(n) });
      this.stored.set({ Bucket, Key, VersionId }, n);
    }
    const [old] =
      [...this.stored].find(([{ Bucket }, at]) => Bucket === 'coded' && at === n - 8) ?? [];
    if (old === undefined || n % 4 !== 0) return;
    await this.s3.deleteObject(old);
    this.stored.set(old, undefined);
  }

  private async writeBlock(): Promise<void> {
    await this.ask(`write -f ${blockOf(this.blocks)}`);
    this.blocks++;
  }

  /** qemu-io ends the answer to a read or a write with a line of figures. */
  private async ask(command: string): Promise<void> {
    this.qemu.stdin.write(`${command}\n`);
    for (;;) {
      const { value: line, done } = await this.answers.next();
      if (done || /fail|can't open/i.test(line)) throw new Error(`qemu-io ${command}: ${line}`);
      if (line.includes(' ops;')) return;
    }
  }
}
