/** Three storage-only members with a virtual IP, objects and a volume, and what those must hold. */

import { expect } from 'vitest';
import { noise } from '#common/testing/noise';
import { until } from '#common/testing/until';
import { loadMap } from '#membership/cluster-map';
import { dataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { NbdClient } from '../../../bench/nbd-client.ts';
import { lightCloud } from '../../support/light-clouds.ts';
import type { TestMachine } from '../../support/machines/test-machine.ts';
import type { TestMachines } from '../../support/machines/test-machines.ts';
import { type S3Call, S3Client, type S3Keys } from '../../support/s3-client.ts';
import { stepLimit } from './runbook.ts';

const settings = {
  ...lightCloud,
  // As on a routed network, members do not find each other's new addresses.
  cloud: { ...lightCloud.cloud, memberDiscovery: false },
  replicator: { settleMs: 50, passEveryMs: 1_000 },
};
/** A bucket's small objects are in one partition, so many buckets cover the ring. */
const buckets = Array.from({ length: 8 }, (_, at) => `/bucket${at}`);
const blockBytes = 65_536;

export class StockedCluster {
  readonly machines: TestMachines;
  /** The address that clients use. */
  address: string;
  private keys: S3Keys | undefined;
  private nbdUri = '';
  /** Undefined for a deleted object. */
  private readonly objects = new Map<string, Buffer | undefined>();
  private readonly blocks: Buffer[] = [];

  constructor(machines: TestMachines) {
    this.machines = machines;
    this.address = machines.sharedAddress;
  }

  async form(): Promise<void> {
    const { machines } = this;
    const first = machines.get('m1');
    await machines.formCluster(settings, ['--only', 'storage']);
    await first.pileus(['address', 'set', this.address]);
    await this.takeKeys(first);
    for (const path of buckets) await this.s3({ method: 'PUT', path });
    const create = ['volume', 'create', '--name', 'disk', '--size', '1GiB', '--export', '--json'];
    this.nbdUri = JSON.parse(await first.pileus(create)).nbd;
    await this.expectHealthy();
  }

  /** The removal of a member replaces them. */
  async takeKeys(member: TestMachine): Promise<void> {
    this.keys = (await member.info()).s3;
  }

  /** Adds an object to each bucket and a flushed block to the volume, and deletes an object. */
  async write(): Promise<void> {
    await this.untilServed();
    const round = this.blocks.length + 1;
    for (const [at, bucket] of buckets.entries()) {
      const [path, body] = [`${bucket}/${round}`, noise(1 + at * 160_000, `${round} ${at}`)];
      expect((await this.s3({ method: 'PUT', path, body })).status).toBe(200);
      this.objects.set(path, body);
    }
    const path = `${buckets[0]}/${round - 1}`;
    expect((await this.s3({ method: 'DELETE', path })).status).toBe(204);
    this.objects.set(path, undefined);
    const block = Buffer.alloc(blockBytes, round);
    await this.withVolume(async (disk) => {
      await disk.write(this.blocks.length * blockBytes, block);
      await disk.flush();
    });
    this.blocks.push(block);
  }

  /** After this, the loss of two replicas loses nothing. */
  async untilReplicated(): Promise<void> {
    const [controller, sinceMs] = [await this.controller(), performance.now()];
    await until(async () => {
      const { comparedSecondsAgo = Infinity } = (await controller.status()).copies;
      expect(1000 * (comparedSecondsAgo + 1)).toBeLessThan(performance.now() - sinceMs);
    }, stepLimit);
  }

  /** Waits until one serves. */
  controller(): Promise<TestMachine> {
    const running = this.machines.all.filter(({ isOn }) => isOn);
    return until(async () => {
      const status = await call(dataFolder(running[0]?.data ?? ''), 'failover-status');
      expect(status).toMatchObject({ serving: true });
      return this.machines.get(status.controller ?? '');
    }, stepLimit);
  }

  async expectData(): Promise<void> {
    await this.untilServed();
    for (const [path, body] of this.objects) {
      const answer = await this.s3({ method: 'GET', path });
      expect([path, answer.status]).toEqual([path, body === undefined ? 404 : 200]);
      if (body !== undefined) expect(answer.body.equals(body), path).toBe(true);
    }
    for (const [at, block] of this.blocks.entries()) {
      const read = await this.withVolume((disk) => disk.read(at * blockBytes, blockBytes));
      expect(read.equals(block), `block ${at}`).toBe(true);
    }
  }

  /** As redundant as when it was formed, by the account of every member. */
  async expectHealthy(): Promise<void> {
    for (const machine of this.machines.all)
      await until(async () => {
        const { problems, healthy, ring, devices } = await machine.status();
        expect({ problems, healthy }).toEqual({ problems: [], healthy: true });
        expect(ring.state).not.toBe('running');
        expect(devices.map(({ weight }) => weight > 0)).toEqual(Array(6).fill(true));
        const folder = dataFolder(machine.data);
        expect(loadMap(folder)?.ring.replicaCount).toBe(3);
        const failover = await call(folder, 'failover-status');
        expect(failover).toMatchObject({ serving: true, automatic: true, pending: [] });
      }, stepLimit);
  }

  /** The virtual IP may still be moving. */
  private async untilServed(): Promise<void> {
    const head = () => this.s3({ method: 'HEAD', path: '/bucket0' });
    await until(async () => expect((await head()).status).toBe(200), stepLimit);
  }

  /** Reconnects after an error, as a client does while another member takes the volume over. */
  private withVolume<T>(use: (disk: NbdClient) => Promise<T>): Promise<T> {
    const uri = new URL(this.nbdUri);
    uri.hostname = this.address;
    return until(async () => {
      const disk = await NbdClient.connect(uri.href, AbortSignal.timeout(30_000));
      return use(disk).finally(() => disk.close());
    }, stepLimit);
  }

  private s3(request: S3Call) {
    if (this.keys === undefined) throw new Error('The cluster has not been formed');
    const client = new S3Client(`http://${this.address}:8081`, this.keys);
    return client.send(request).finally(() => client.close());
  }
}
