/** A cloud on four disks, of which one can hang and fail, and clients of every kind. */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { seededRandom } from '#common';
import { fetch } from '#common/testing/http';
import { noise } from '#common/testing/noise';
import { until } from '#common/testing/until';
import { withNbd } from '../../../bench/nbd-client.ts';
import { run, scratchFolder, TestCloud } from '../../support/cloud.ts';
import { FaultyDisk, mountImage } from '../../support/faulty-disk.ts';
import { cloudStatus } from '../../support/light-clouds.ts';
import { LoopbackMember } from '../../support/loopback-member.ts';
import { S3Client } from '../../support/s3-client.ts';

const mebibyte = 2 ** 20;
const oldObjects = 400;
const restMs = 100;
/** Long names make an index of many pages from few objects. */
const oldName = (number: number) => seededRandom(number).bytes(400).toString('hex');

type Request = (round: number) => Promise<void>;

export class BadDiskCloud {
  readonly failures: string[] = [];
  readonly longestMs = new Map<string, number>();
  readonly cloud: TestCloud;
  readonly disk: FaultyDisk;
  private readonly folder: string;
  private readonly rounds = new Map<string, number>();
  /** The content of each acknowledged object, by its path. */
  private readonly stored = new Map<string, Buffer>();
  private session = { url: '', token: '' };

  private constructor(folder: string, cloud: TestCloud, disk: FaultyDisk) {
    this.folder = folder;
    this.cloud = cloud;
    this.disk = disk;
  }

  /** The faulty disk is d2. */
  static async start(workers: number): Promise<BadDiskCloud> {
    const folder = scratchFolder('bad-disk');
    const mountPoints = ['d1', 'd2', 'd3', 'd4'].map((name) => join(folder, name));
    const disk = await FaultyDisk.mount(join(folder, 'd2'));
    for (const mountPoint of mountPoints)
      if (mountPoint !== disk.mountPoint) await mountImage(mountPoint);
    const settings = {
      cloud: { replicas: 3, workers, partPower: 6 },
      proxy: { erasurePolicies: 'narrow=2+1 wide=3+1' },
      storage: { indexCacheBytes: mebibyte },
    };
    const args = [
      '--only',
      'storage',
      ...mountPoints.flatMap((mountPoint) => ['--device', mountPoint]),
    ];
    const cloud = await TestCloud.start('bad-disk', JSON.stringify(settings), args);
    return new BadDiskCloud(folder, cloud, disk);
  }

  /** The restart moves the indexes from memory to their tables. */
  async fill(): Promise<void> {
    this.session = await this.cloud.session();
    for (const policy of ['narrow', 'wide'])
      await this.swift('PUT', policy, { headers: { 'x-storage-policy': policy } });
    for (const container of ['new', 'old0', 'old1', 'old2', 'old3'])
      await this.swift('PUT', container);
    const write = async (first: number) => {
      for (let at = first; at < oldObjects; at += 8)
        await this.swift('PUT', `old${at % 4}/${oldName(at)}`, { body: Buffer.from(`${at}`) });
    };
    await Promise.all(Array.from({ length: 8 }, (_, first) => write(first)));
    const volume = { name: 'load', size: 64 * mebibyte };
    await new LoopbackMember(this.cloud).call('volume-create', volume);
    await this.cloud.down();
    await this.cloud.restart();
    this.session = await this.cloud.session();
  }

  /** Runs the steps under load. Every client must make progress after each. */
  async underLoad(...steps: readonly (() => Promise<unknown>)[]): Promise<void> {
    const machine = new LoopbackMember(this.cloud);
    const { uri } = await machine.call('volume-export', { volume: 'load' });
    await withNbd(uri, async (volume) => {
      const nbd: Request = async (round) => {
        const [offset, data] = [(round % 64) * mebibyte, Buffer.alloc(mebibyte / 2, `${round} `)];
        await volume.write(offset, data);
        await volume.flush();
        expect((await volume.read(offset, data.length)).equals(data)).toBe(true);
      };
      const stop = new AbortController();
      const clients = Object.entries({ ...this.objectClients(), nbd });
      const running = clients.map(([name, request]) => this.repeat(name, request, stop.signal));
      try {
        for (const step of [async () => {}, ...steps]) {
          await step();
          const before = new Map(this.rounds);
          const hasMoved = (name: string) =>
            (this.rounds.get(name) ?? 0) > (before.get(name) ?? 0) + 2;
          await until(() => clients.every(([name]) => hasMoved(name)));
        }
      } finally {
        stop.abort();
        await Promise.all(running);
      }
    });
  }

  async untilDevice(holds: (device: { state: string; notice?: string }) => boolean): Promise<void> {
    const find = async () => (await cloudStatus(this.cloud)).devices[1];
    await until(find, (device) => device !== undefined && holds(device));
  }

  async expectNothingLost(): Promise<void> {
    this.session = await this.cloud.session();
    for (const [path, body] of this.stored)
      expect((await this.swift('GET', path)).equals(body), path).toBe(true);
  }

  async remove(): Promise<void> {
    this.disk.fail();
    await this.cloud.remove();
    await this.disk.remove();
    for (const name of ['d1', 'd3', 'd4']) await run('umount', ['--lazy', join(this.folder, name)]);
    fs.rmSync(this.folder, { recursive: true });
  }

  private objectClients(): Record<string, Request> {
    const s3 = new S3Client(this.cloud.info.endpoints.s3, this.cloud.info.s3);
    const sendS3 = async (method: string, path: string, body?: string) => {
      const answer = await s3.send({ method, path, ...(body !== undefined && { body }) });
      expect(answer.status, `${answer.body}`).toBeLessThan(300);
      return answer.body.toString();
    };
    /** Odd rounds read what even rounds have written. */
    const writer = (container: string, bytes: number) => async (round: number) => {
      const path = `${container}/${bytes}-${(round >> 1) % 8}`;
      if (round % 2 === 1) {
        const expected = this.stored.get(path) ?? Buffer.alloc(0);
        expect((await this.swift('GET', path)).equals(expected)).toBe(true);
        return;
      }
      const body = noise(bytes, `${round}`);
      await this.swift('PUT', path, { body });
      this.stored.set(path, body);
    };
    const oldPath = (at: number) => `/old${at % 4}/${oldName(at % oldObjects)}`;
    return {
      'S3 GET': async (round) =>
        expect(await sendS3('GET', oldPath(round))).toBe(`${round % oldObjects}`),
      'S3 PUT': async (round) =>
        void (await sendS3('PUT', oldPath(round + 201), `${(round + 201) % oldObjects}`)),
      'S3 listing': async (round) =>
        expect(await sendS3('GET', `/old${round % 4}?list-type=2`)).toContain('<KeyCount>100<'),
      'Swift listing': async (round) => void (await this.swift('GET', `old${round % 4}?limit=10`)),
      'Swift, small': writer('new', 4096),
      'Swift, large': writer('new', 10 * mebibyte),
      'code 2+1': writer('narrow', 3 * mebibyte),
      'code 3+1': writer('wide', 3 * mebibyte),
      'code 3+1, small': writer('wide', 200_000),
    };
  }

  private async repeat(name: string, request: Request, signal: AbortSignal): Promise<void> {
    for (let round = 0; !signal.aborted; round++) {
      const startedMs = performance.now();
      await request(round).catch((error: unknown) => this.failures.push(`${name}: ${error}`));
      const tookMs = Math.round(performance.now() - startedMs);
      this.longestMs.set(name, Math.max(this.longestMs.get(name) ?? 0, tookMs));
      this.rounds.set(name, round + 1);
      await sleep(restMs);
    }
  }

  private async swift(
    method: string,
    path: string,
    { body, headers }: { body?: Buffer<ArrayBuffer>; headers?: Record<string, string> } = {},
  ): Promise<Buffer> {
    const { url, token } = this.session;
    const all = { 'x-auth-token': token, ...headers };
    const answer = await fetch(`${url}/${path}`, { method, headers: all, ...(body && { body }) });
    const content = Buffer.from(await answer.arrayBuffer());
    if (!answer.ok) throw new Error(`${method} ${path.slice(0, 40)}: ${answer.status} ${content}`);
    return content;
  }
}
