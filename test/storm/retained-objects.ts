/**
 * Objects that must last a day, however far a member's clock is ahead: Swift objects with
 * `X-Delete-After`, and S3 objects under a compliance lock, which a client keeps trying to delete.
 */
import { inParallel } from '#common';
import type { ApiClients } from './api-clients.ts';
import { foundIn } from './bucket-clients.ts';
import { type Call, isSuccess, md5Of, type Reply, type Route, requireSuccess } from './route.ts';
import type { Workload } from './workload.ts';

const everyMs = 2_000;
const daySeconds = 86_400;

export class RetainedObjects {
  private readonly workload: Workload;
  private readonly api: ApiClients;
  private readonly container: string;
  private readonly bucket: string;
  private readonly expiring: string[] = [];
  private readonly locked: { readonly key: string; readonly version: string }[] = [];
  private count = 0;

  constructor(workload: Workload, api: ApiClients, prefix: string) {
    this.workload = workload;
    this.api = api;
    this.container = `${prefix}-expiring`;
    this.bucket = `${prefix}-locked`;
  }

  async prepare(): Promise<void> {
    const { shared } = this.workload.parts;
    const container = await this.swift(shared, { method: 'PUT', path: `/${this.container}` });
    requireSuccess(container, 'create a Swift container');
    const headers = { 'x-amz-bucket-object-lock-enabled': 'true' };
    const bucket = await shared.s3({ method: 'PUT', path: `/${this.bucket}`, headers });
    requireSuccess(bucket, 'create a bucket with object lock');
  }

  start(): void {
    const { workload } = this;
    const anyRoute = () => workload.pick(workload.routes);
    workload.startEvery(everyMs, () => this.putExpiring(anyRoute()));
    workload.startEvery(2 * everyMs, () => this.putLocked(anyRoute()));
    workload.startEvery(everyMs, () => this.tryToDelete(anyRoute()));
  }

  async readBack(): Promise<void> {
    const { workload } = this;
    const { shared } = workload.parts;
    await inParallel(this.locked, 4, ({ key }) => {
      const send = () => shared.s3({ method: 'GET', path: `/${key}` });
      const decode = (reply: Reply) => foundIn(key, reply);
      return workload.readBack(key, () => workload.read(shared.via, send, decode));
    });
    await inParallel(this.expiring, 4, (key) => {
      const send = () => this.swift(shared, { method: 'GET', path: `/${key}` });
      const decode = (reply: Reply) => foundIn(key, reply);
      return workload.readBack(key, () => workload.read(shared.via, send, decode));
    });
  }

  private async putExpiring(route: Route): Promise<void> {
    const key = `${this.container}/${++this.count}`;
    const headers = { 'x-delete-after': String(daySeconds) };
    const { outcome } = await this.workload.write({ via: route.via, key, value: md5Of(key) }, () =>
      this.swift(route, { method: 'PUT', path: `/${key}`, headers, body: key }),
    );
    if (outcome === 'ok') this.expiring.push(key);
  }

  private async putLocked(route: Route): Promise<void> {
    const key = `${this.bucket}/${++this.count}`;
    const until = new Date(this.workload.parts.clock.nowUs() / 1000 + daySeconds * 1000);
    const headers = {
      'content-md5': md5Of(key, 'base64'),
      'x-amz-object-lock-mode': 'COMPLIANCE',
      'x-amz-object-lock-retain-until-date': until.toISOString(),
    };
    const { reply, outcome } = await this.workload.write(
      { via: route.via, key, value: md5Of(key) },
      () => route.s3({ method: 'PUT', path: `/${key}`, headers, body: key }),
    );
    if (outcome === 'ok')
      this.locked.push({ key, version: String(reply.headers['x-amz-version-id']) });
  }

  /** The second request adopts the member's clock, as Amazon's SDKs do after a skew error. */
  private async tryToDelete(route: Route): Promise<void> {
    if (this.locked.length === 0) return;
    const { key, version } = this.workload.pick(this.locked);
    const call = { method: 'DELETE', path: `/${key}?versionId=${encodeURIComponent(version)}` };
    let reply = await route.s3(call);
    if (reply.status === 403 && reply.headers.date !== undefined) {
      const date = new Date(reply.headers.date).toISOString().replaceAll(/[:-]|\.\d+/g, '');
      reply = await route.s3({ ...call, headers: { 'X-Amz-Date': date } });
    }
    if (isSuccess(reply))
      this.workload.parts.history.violation('lost', `${route.via} deleted the locked ${key}`);
  }

  private swift(route: Route, call: Call): Promise<Reply> {
    const { token, account } = this.api;
    const headers = { ...call.headers, 'x-auth-token': token };
    return route.send('swift', { ...call, path: `/${account}${call.path}`, headers });
  }
}
