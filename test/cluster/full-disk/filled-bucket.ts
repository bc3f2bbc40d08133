/** A bucket that is filled until the cloud refuses, and the objects that it must hold. */
import { expect } from 'vitest';
import { inParallel, type Random } from '#common';
import { until } from '#common/testing/until';
import type { CloudInfo } from '../../support/cloud.ts';
import { S3Client, type S3ClientResponse } from '../../support/s3-client.ts';

const clients = 8;
const sizeBytesMax = 5 * 2 ** 20;

/** Rows with their body, blobs in the log, and blob files. */
export function mixedSize(random: Random): number {
  const kind = random.unit();
  if (kind < 0.4) return 1 + random.below(64 * 1024);
  return kind < 0.9 ? 64 * 1024 + random.below(960 * 1024) : 2 ** 20 + random.below(4 * 2 ** 20);
}

/** SDKs retry it too. It is the answer while compaction cannot keep up. */
const isSlowDown = ({ body }: S3ClientResponse): boolean => body.includes('<Code>SlowDown<');

export class FilledBucket {
  private client: S3Client;
  private readonly random: Random;
  /** Each body is a range of these bytes. */
  private readonly source: Buffer;
  private readonly bodies = new Map<string, Buffer>();
  private readonly name: string;
  private count = 0;

  constructor({ endpoints, s3 }: CloudInfo, random: Random, name = 'filled') {
    this.name = name;
    this.client = new S3Client(endpoints.s3, s3);
    this.random = random;
    this.source = Buffer.from(random.bytes(2 * sizeBytesMax));
  }

  /** For a cloud that has a new address. */
  moveTo({ endpoints, s3 }: CloudInfo): void {
    this.client = new S3Client(endpoints.s3, s3);
  }

  get liveBytes(): number {
    return [...this.bodies.values()].reduce((sum, { length }) => sum + length, 0);
  }

  async create(policy?: string): Promise<void> {
    const body = `<CreateBucketConfiguration><LocationConstraint>:${policy}</LocationConstraint></CreateBucketConfiguration>`;
    const reply = await this.send('PUT', '', policy === undefined ? undefined : Buffer.from(body));
    expect(reply.status).toBe(200);
  }

  /** Stores objects until each client was refused, and returns the refusals. */
  fill(sizeOf: (random: Random) => number, isRetried = isSlowDown): Promise<S3ClientResponse[]> {
    const store = async () => {
      for (;;) {
        const reply = await this.put(sizeOf(this.random));
        if (reply.status !== 200 && !isRetried(reply)) return reply;
      }
    };
    return Promise.all(Array.from({ length: clients }, store));
  }

  /** Deletes each object with this probability, and returns their number. None may fail. */
  async deleteShare(share: number): Promise<number> {
    const keys = [...this.bodies.keys()].filter(() => this.random.unit() < share);
    await inParallel(keys, clients, async (key) => {
      const { status, body } = await this.send('DELETE', key);
      expect(status, `DELETE ${key}: ${body}`).toBe(204);
      this.bodies.delete(key);
    });
    return keys.length;
  }

  async expectReadable(share = 1): Promise<void> {
    const chosen = [...this.bodies].filter(() => this.random.unit() < share);
    await inParallel(chosen, clients, async ([key, body]) => {
      const reply = await this.send('GET', key);
      expect(reply.status, `GET ${key}`).toBe(200);
      expect(reply.body.equals(body), `the body of ${key}`).toBe(true);
    });
  }

  async untilWritable(sizeBytes = sizeBytesMax): Promise<void> {
    await until(
      () => this.put(sizeBytes),
      ({ status }) => status === 200,
    );
  }

  async expectWritable(count: number, sizeBytes: number): Promise<void> {
    for (let at = 0; at < count; at++) expect((await this.put(sizeBytes)).status).toBe(200);
  }

  private async put(sizeBytes: number): Promise<S3ClientResponse> {
    const from = this.random.below(sizeBytesMax);
    const [key, body] = [`${this.count++}`, this.source.subarray(from, from + sizeBytes)];
    const reply = await this.send('PUT', key, body);
    if (reply.status === 200) this.bodies.set(key, body);
    return reply;
  }

  private send(method: string, key: string, body?: Buffer): Promise<S3ClientResponse> {
    const headers = { 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' };
    return this.client.send({
      method,
      path: `/${this.name}/${key}`,
      headers,
      ...(body && { body }),
    });
  }
}
