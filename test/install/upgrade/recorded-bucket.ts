/** A bucket, and a record of every write to it that was acknowledged. */
import type { LoopbackMember } from '../../support/loopback-member.ts';
import type { S3Call, S3ClientResponse, S3Keys } from '../../support/s3-client.ts';

/** Stored in the row, in the device log, and in a blob file. */
const sizes = [100, 100_000, 3_000_000];

const bodyOf = (text: string, sizeBytes: number) => Buffer.alloc(sizeBytes, `${text} `);

export class RecordedBucket {
  private readonly name: string;
  private readonly keys: S3Keys;
  /** By path, with or without a version ID. Undefined after a deletion. */
  private readonly bodies = new Map<string, Buffer | undefined>();

  constructor(name: string, keys: S3Keys) {
    this.name = name;
    this.keys = keys;
  }

  async create(at: LoopbackMember, options: { versioned: boolean; policy?: string }) {
    const location = `<LocationConstraint>${options.policy}</LocationConstraint>`;
    const body = `<CreateBucketConfiguration>${location}</CreateBucketConfiguration>`;
    await this.send(at, { method: 'PUT', path: '', ...(options.policy && { body }) });
    if (!options.versioned) return;
    const enable = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
    await this.send(at, { method: 'PUT', path: '?versioning', body: enable });
  }

  /** Writes an object of each size, deletes one, and overwrites the one of earlier rounds. */
  async writeRound(at: LoopbackMember, round: string): Promise<void> {
    for (const sizeBytes of sizes) await this.put(at, `${round}-${sizeBytes}`, sizeBytes);
    await this.put(at, `${round}-deleted`, 10);
    await this.send(at, { method: 'DELETE', path: `/${round}-deleted` });
    this.bodies.set(`/${round}-deleted`, undefined);
    await this.put(at, 'overwritten', 20_000, round);
  }

  /** Fails unless the write was acknowledged. */
  async put(at: LoopbackMember, key: string, sizeBytes: number, text = key): Promise<void> {
    const body = bodyOf(text, sizeBytes);
    const { headers } = await this.send(at, { method: 'PUT', path: `/${key}`, body });
    this.bodies.set(`/${key}`, body);
    const version = headers['x-amz-version-id'];
    if (version !== undefined) this.bodies.set(`/${key}?versionId=${version}`, body);
  }

  /** The objects and versions that a member serves or lists differently than they were written. */
  async findWrong(at: LoopbackMember): Promise<string[]> {
    const wrong: string[] = [];
    const listing = await this.list(at);
    for (const [path, body] of this.bodies) {
      const got = await at.s3(this.keys, { method: 'GET', path: `/${this.name}${path}` });
      if (body === undefined ? got.status !== 404 : !got.body.equals(body))
        wrong.push(`${path}: status ${got.status}, ${got.body.length} bytes`);
      if (!path.includes('?') && listing.has(path.slice(1)) !== (body !== undefined))
        wrong.push(`${path}: ${body === undefined ? 'listed' : 'not listed'}`);
    }
    return wrong;
  }

  private async list(at: LoopbackMember): Promise<Set<string>> {
    const keys: string[] = [];
    for (;;) {
      const { body } = await this.send(at, { method: 'GET', path: `?marker=${keys.at(-1) ?? ''}` });
      keys.push(...[...`${body}`.matchAll(/<Key>([^<]+)</g)].map(([, key = '']) => key));
      if (!body.includes('<IsTruncated>true<')) return new Set(keys);
    }
  }

  private async send(at: LoopbackMember, call: S3Call): Promise<S3ClientResponse> {
    const path = `/${this.name}${call.path}`;
    const answer = await at.s3(this.keys, { ...call, path });
    if (answer.status < 300) return answer;
    throw new Error(`${call.method} ${path}: ${answer.status} ${answer.body}`);
  }
}
