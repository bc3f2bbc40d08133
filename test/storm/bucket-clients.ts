/**
 * S3 clients that share the keys of one bucket, each through another address. A value is the MD5
 * of a body. Three keys are in use at a time, and are then left alone, so that the history of each
 * stays short. Old keys are read now and then, and some are deleted much later.
 */
import { inParallel } from '#common';
import { md5Of, type Reply, type Route, requireSuccess } from './route.ts';
import type { Attempt, Workload } from './workload.ts';

const keysInUse = 3;
const requestsPerGeneration = 90;
const unknownWritesPerGeneration = 30;
const sharedEveryMs = 500;
/** The clients of all members together send a request this often. */
const membersEveryMs = 400;
const sharedHedgeMs = 500;
const memberHedgeMs = 1_000;
/** In a row, in one message to each replica, and streamed. */
const bodyBytes = { small: 1_000, large: 100_000, huge: 2_500_000 };

/** A member whose clock is days ahead would apply this at once. It also cleans up. */
const lifecycle =
  '<LifecycleConfiguration><Rule><ID>day</ID><Filter/><Status>Enabled</Status><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>';

export async function createBucket(route: Route, name: string): Promise<void> {
  requireSuccess(await route.s3({ method: 'PUT', path: `/${name}` }), 'create a bucket');
}

export async function expireAfterADay(route: Route, bucket: string): Promise<void> {
  const headers = { 'content-md5': md5Of(lifecycle, 'base64'), 'content-type': 'text/xml' };
  const call = { method: 'PUT', path: `/${bucket}?lifecycle`, headers, body: lifecycle };
  requireSuccess(await route.s3(call), 'set a lifecycle rule');
}

/** What a GET says about a key. */
export function foundIn(key: string, { status, body }: Reply) {
  if (status === 404) return { [key]: null };
  return status === 200 ? { [key]: md5Of(body) } : undefined;
}

export class BucketClients {
  private readonly workload: Workload;
  private readonly bucket: string;
  private readonly retired: string[] = [];
  private readonly toDelete: string[] = [];
  /** The value that the last write of each key in use was acknowledged with. */
  private readonly written = new Map<string, string>();
  private generation = 0;
  private requests = 0;
  private unknownWrites = 0;
  private bodies = 0;

  constructor(workload: Workload, bucket: string) {
    this.workload = workload;
    this.bucket = bucket;
  }

  start(): void {
    const { workload, bucket } = this;
    const { shared, members } = workload.parts;
    for (const route of workload.routes)
      workload.startClient({
        everyMs: route === shared ? sharedEveryMs : membersEveryMs * members.length,
        hedgeMs: route === shared ? sharedHedgeMs : memberHedgeMs,
        label: { service: 's3', via: route.via, bucket },
        nextOperation: () => this.nextOperation(route),
      });
  }

  readBack(): Promise<void> {
    const { workload } = this;
    return inParallel([...this.retired, ...this.keys], 2, (key) =>
      workload.readBack(key, () => this.get(workload.pick(workload.routes), key)),
    );
  }

  private get keys(): string[] {
    return Array.from({ length: keysInUse }, (_, at) => `${this.bucket}/${this.generation}/${at}`);
  }

  private nextOperation(route: Route): Attempt {
    const { workload } = this;
    const { random } = workload.parts;
    const key = () => workload.pick(this.keys);
    if (++this.requests > requestsPerGeneration) this.retire();
    const percent = random.below(100);
    if (percent < 25) return () => this.put(route, key(), bodyBytes.small);
    if (percent < 33) {
      const bytes = random.below(40) === 0 ? bodyBytes.huge : bodyBytes.large;
      return () => this.put(route, key(), bytes);
    }
    if (percent < 41) return () => this.put(route, key(), bodyBytes.small, null);
    if (percent < 51)
      return () => {
        const chosen = key();
        return this.put(route, chosen, bodyBytes.small, this.written.get(chosen) ?? null);
      };
    if (percent < 59) return () => this.delete(route, key());
    if (percent < 67) return () => this.list(route);
    if (percent < 69) {
      const [old = key()] = this.toDelete.splice(random.below(this.toDelete.length), 1);
      return () => this.delete(route, old);
    }
    if (percent < 78 && this.retired.length > 0)
      return () => this.get(route, workload.pick(this.retired));
    return () => this.get(route, key());
  }

  private retire(): void {
    this.retired.push(...this.keys);
    this.toDelete.push(...this.keys.slice(1));
    this.written.clear();
    this.generation += 1;
    this.requests = 0;
    this.unknownWrites = 0;
  }

  private async put(route: Route, key: string, bytes: number, expects?: string | null) {
    const body = Buffer.alloc(bytes, `${key} ${++this.bodies}\n`);
    const value = md5Of(body);
    const condition = expects === null ? { 'if-none-match': '*' } : { 'if-match': `"${expects}"` };
    const headers = expects === undefined ? {} : condition;
    const { reply, outcome } = await this.workload.write(
      { via: route.via, key, value, ...(expects !== undefined && { expects }) },
      () => route.s3({ method: 'PUT', path: `/${key}`, headers, body }),
    );
    if (outcome === 'ok') this.written.set(key, value);
    return this.errorOf(reply, outcome);
  }

  private async delete(route: Route, key: string) {
    const { reply, outcome } = await this.workload.write({ via: route.via, key, value: null }, () =>
      route.s3({ method: 'DELETE', path: `/${key}` }),
    );
    return this.errorOf(reply, outcome);
  }

  private errorOf({ summary }: Reply, outcome: string | undefined): string | undefined {
    if (outcome === 'unknown' && ++this.unknownWrites > unknownWritesPerGeneration) this.retire();
    return outcome === undefined || outcome === 'unknown' ? summary : undefined;
  }

  private get(route: Route, key: string) {
    const send = () => route.s3({ method: 'GET', path: `/${key}` });
    return this.workload.read(route.via, send, (reply) => foundIn(key, reply));
  }

  private list(route: Route) {
    const { bucket, generation, keys } = this;
    const path = `/${bucket}?list-type=2&prefix=${generation}%2F`;
    const decode = ({ status, body }: Reply) => {
      if (status !== 200) return undefined;
      const found = new Map<string, string | null>(keys.map((key) => [key, null]));
      const entries = String(body).matchAll(/<Key>(.*?)<\/Key>.*?<ETag>.*?([0-9a-f]{32})/gs);
      for (const [, name, etag = ''] of entries) found.set(`${bucket}/${name}`, etag);
      return Object.fromEntries(found);
    };
    return this.workload.read(route.via, () => route.s3({ method: 'GET', path }), decode);
  }
}
