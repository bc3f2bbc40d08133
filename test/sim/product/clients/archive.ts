/** Objects that are written once, and then kept for months, renamed, locked, expired or deleted. */
import { createHash } from 'node:crypto';
import type { Contents } from '../../objects/contents.ts';
import { between, pick } from '../draws.ts';
import { dayMs, type World } from '../world.ts';
import type { Response } from './http.ts';
import { describe, isOk, type ObjectClient } from './object-client.ts';

interface Stored {
  readonly bucket: string;
  readonly key: string;
  readonly write: number;
  /** `undecided`: a request failed, so it may be there or not. */
  state: 'stored' | 'deleted' | 'undecided';
  /** Its PUT failed, and may take effect at any time. */
  readonly isUnacknowledged: boolean;
  readonly versionId?: string | undefined;
  readonly lockedUntilMs?: number | undefined;
  /** It must be readable until the first time, and be gone some time after the second. */
  readonly expiry?: readonly [fromMs: number, byMs: number] | undefined;
}

export const expiryDays = 10;

export class Archive {
  readonly objects: Stored[] = [];
  private readonly world: World;
  private readonly contents: Contents;
  private readonly buckets: readonly string[];

  constructor(world: World, contents: Contents, buckets: readonly string[]) {
    this.world = world;
    this.contents = contents;
    this.buckets = buckets;
  }

  get stored(): Stored[] {
    return this.objects.filter(({ state }) => state === 'stored');
  }

  async act(client: ObjectClient): Promise<void> {
    const { random } = client;
    const kind = random.below(10);
    if (kind < 4 || this.objects.length === 0) return void (await this.put(client));
    const object = pick(random, this.objects);
    if (kind < 7) await this.read(client, object);
    else if (kind === 7 && this.world.blueprint.features.has('copies'))
      await this.rename(client, object);
    else await this.delete(client, object);
  }

  async put(
    client: ObjectClient,
    size = client.drawSize(),
    bucket = pick(client.random, this.buckets),
  ) {
    const { world } = this;
    const { random } = client;
    const { features } = world.blueprint;
    const { write, bytes: body } = this.contents.make(size);
    const [key, startMs] = [`${random.bytes(2).toString('hex')}-${write}`, world.nowMs];
    const request = { method: 'PUT', path: `/${bucket}/${key}`, body };
    const lifeMs = Math.round(between(random, 3600, 30 * 86_400)) * 1000;
    const record = (response: Response, more: Partial<Stored> = {}) => {
      const state = isOk(response) ? 'stored' : 'undecided';
      this.objects.push({ bucket, key, write, state, isUnacknowledged: !isOk(response), ...more });
      return response;
    };
    if (bucket === 'locked') {
      const headers = {
        'Content-MD5': createHash('md5').update(body).digest('base64'),
        'X-Amz-Object-Lock-Mode': 'COMPLIANCE',
        'X-Amz-Object-Lock-Retain-Until-Date': new Date(
          world.time.nowUs() / 1000 + lifeMs,
        ).toISOString(),
      };
      const response = await client.s3({ ...request, headers });
      const versionId = response.headers['x-amz-version-id']?.toString();
      return record(response, { versionId, lockedUntilMs: startMs + lifeMs - 1000 });
    }
    if (bucket === 'expiring') {
      const response = await client.s3(request);
      return record(response, {
        expiry: [startMs + expiryDays * dayMs, world.nowMs + (expiryDays + 1) * dayMs],
      });
    }
    if (features.has('lifecycle') && features.has('swift') && random.below(5) === 0) {
      const deleteAt = String(Math.ceil((world.time.nowUs() / 1000 + lifeMs) / 1000));
      const response = await client.swift({ ...request, headers: { 'X-Delete-At': deleteAt } });
      return record(response, { expiry: [startMs + lifeMs, startMs + lifeMs + 1000] });
    }
    if (features.has('multipart') && random.below(4) === 0)
      return record(await client.upload(request.path, body));
    return record(await client.either(request));
  }

  async read(client: ObjectClient, object: Stored): Promise<void> {
    await this.check(object, () => client.either(getOf(object)));
  }

  async delete(client: ObjectClient, object: Stored): Promise<Response> {
    const { world } = this;
    const { versionId, lockedUntilMs = 0 } = object;
    const path = getOf(object).path + (versionId === undefined ? '' : `?versionId=${versionId}`);
    const isLocked = () => world.nowMs < lockedUntilMs && versionId !== undefined;
    // A request lasts for minutes at most, or until after the next leap.
    if (object.state === 'stored' && (!isLocked() || world.nowMs + dayMs > lockedUntilMs))
      object.state = 'undecided';
    const send = object.bucket === 'locked' ? client.s3 : client.either;
    const response = await send.call(client, { method: 'DELETE', path });
    if (isOk(response) && isLocked() && object.state !== 'deleted')
      world.report(
        'data',
        `${path} was deleted ${(lockedUntilMs - world.nowMs) / dayMs} days before its lock ends`,
      );
    if ((isOk(response) || response.status === 404) && !object.isUnacknowledged)
      object.state = 'deleted';
    else if (object.state === 'stored' && !isLocked()) object.state = 'undecided';
    return response;
  }

  /** In a healthy cloud, the listings are exact. Every object is read if `readShare` is 1. */
  async settle(client: ObjectClient, readShare: number): Promise<void> {
    for (const bucket of this.buckets) {
      const listed = new Set((await client.list(bucket)).map(({ key }) => key));
      for (const object of this.objects.filter((one) => one.bucket === bucket)) {
        const expected = this.expected(object, this.world.nowMs);
        if (expected !== undefined && expected !== listed.has(object.key))
          this.world.report(
            'data',
            `${getOf(object).path} is ${object.state}, but ${expected ? 'not ' : ''}listed`,
          );
        if (client.random.unit() >= readShare) continue;
        const response = await this.check(object, () => client.insist(getOf(object)));
        if (!isOk(response) && response.status !== 404)
          this.world.report('data', `${getOf(object).path} cannot be read: ${describe(response)}`);
      }
    }
  }

  /** Those whose expiry is more than `agoMs` past. */
  overdue(agoMs: number): Stored[] {
    return this.stored.filter(({ expiry }) => (expiry?.[1] ?? Infinity) < this.world.nowMs - agoMs);
  }

  private async rename(client: ObjectClient, source: Stored): Promise<void> {
    if (source.state !== 'stored' || source.expiry !== undefined) return;
    const bucket = pick(
      client.random,
      this.buckets.filter((name) => name !== 'locked' && name !== 'expiring'),
    );
    const key = `copy-${this.world.count('copies')}`;
    const headers = { 'X-Amz-Copy-Source': getOf(source).path };
    const isDone = isOk(await client.s3({ method: 'PUT', path: `/${bucket}/${key}`, headers }));
    const state = isDone ? 'stored' : 'undecided';
    this.objects.push({ bucket, key, write: source.write, state, isUnacknowledged: !isDone });
    if (client.random.below(2) === 0) await this.delete(client, source);
  }

  /** Whether it must exist at that time; undefined if either is right. */
  private expected({ state, expiry }: Stored, atMs: number): boolean | undefined {
    if (state === 'deleted') return false;
    return state === 'stored' && atMs < (expiry?.[0] ?? Infinity) ? true : undefined;
  }

  private async check(object: Stored, get: () => Promise<Response>): Promise<Response> {
    const { world } = this;
    const wasDeleted = object.state === 'deleted';
    const response = await get();
    const { path } = getOf(object);
    if (isOk(response) && wasDeleted) world.report('data', `${path} was deleted, and is back`);
    else if (isOk(response) && !response.body.equals(this.contents.bytesOf(object.write)))
      world.report('data', `${path} has other bytes than were written`);
    else if (response.status === 404 && this.expected(object, world.nowMs) === true)
      world.report('data', `${path} was acknowledged, and is gone: ${describe(response)}`);
    return response;
  }
}

export const getOf = ({ bucket, key }: Pick<Stored, 'bucket' | 'key'>) => ({
  method: 'GET',
  path: `/${bucket}/${key}`,
});
