/** Checks that object versions never change, and do not reappear after deletion. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Random } from '#common';
import { unanswered } from './figures.ts';
import { bodyOf, writeOf } from './labelled-body.ts';
import type { StormClient } from './storm-client.ts';

const bucket = '/versioned';
const names = Array.from({ length: 6 }, (_, at) => `versions/${at}.`);
const lengths = [300, 20_000, 150_000];
/** Further versions are deleted, so that the final check can read each one. */
const liveMax = 25;

interface Version {
  readonly name: string;
  readonly id: string;
  readonly write: number;
}

export class VersionedObjects {
  readonly wrong: string[] = [];
  acknowledged = 0;
  private readonly client: StormClient;
  private readonly live = new Map<string, Version>();
  private readonly deleted = new Map<string, Version>();
  /** Deletions without a response. */
  private readonly unsure = new Set<string>();
  private lastWrite = 0;

  constructor(client: StormClient) {
    this.client = client;
  }

  async prepare(): Promise<void> {
    const enabled = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
    for (const call of [{ path: bucket }, { path: `${bucket}?versioning`, body: enabled }]) {
      const { status } = await this.client.request('s3', 'prepare', { method: 'PUT', ...call });
      if (status !== 200) throw new Error(`${call.path}: ${status}`);
    }
    // The other API nodes see the change a little later.
    for (let informed = 0; informed < this.client.frontCount;) {
      const put = { method: 'PUT', path: `${bucket}/first`, body: 'first' };
      const { headers } = await this.client.request('s3', 'prepare', put);
      informed = headers['x-amz-version-id'] === undefined ? 0 : informed + 1;
    }
  }

  async run(restMs: number, random: Random, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const name = names[random.below(names.length)] ?? '';
      const all = [...this.live.values()].filter((version) => version.name === name);
      const one = all[random.below(Math.max(1, all.length))];
      const deleted = [...this.deleted.values()][random.below(Math.max(1, this.deleted.size))];
      if (all.length > liveMax || (one !== undefined && random.below(10) === 0))
        await this.remove(all[0] ?? (one as Version));
      else if (one === undefined || random.below(2) === 0) await this.put(name, random);
      else await this.read(one);
      if (deleted !== undefined && random.below(4) === 0) await this.expectDeleted(deleted);
      await sleep(restMs * 2 * random.unit());
    }
  }

  private async put(name: string, random: Random): Promise<void> {
    this.lastWrite += 1;
    const write = this.lastWrite;
    const body = bodyOf(name, write, lengths[random.below(lengths.length)] ?? 0);
    const put = { method: 'PUT', path: `${bucket}/${name}`, body };
    const { status, headers } = await this.client.request('s3', 'put version', put);
    if (status === unanswered || status >= 500) return;
    const id = headers['x-amz-version-id'];
    if (status !== 200 || typeof id !== 'string') {
      this.wrong.push(`write ${write} of ${name} was answered ${status}, version ${id}`);
      return;
    }
    this.live.set(id, { name, id, write });
    this.acknowledged += 1;
  }

  private async remove(version: Version): Promise<void> {
    const { status } = await this.request('DELETE', 'delete version', version);
    this.live.delete(version.id);
    if (status === 204) this.deleted.set(version.id, version);
    else if (status === unanswered || status >= 500) this.unsure.add(version.id);
    else this.wrong.push(`deleting ${describe(version)} was answered ${status}`);
  }

  /** False if there was no response. */
  private async read(version: Version): Promise<boolean> {
    const { status, body } = await this.request('GET', 'get version', version);
    if (status === unanswered || status >= 500) return false;
    if (status !== 200 || writeOf(version.name, body, 0) !== version.write)
      this.wrong.push(
        `${describe(version)} is read as ${status} ${body.toString('latin1', 0, 64)}`,
      );
    return true;
  }

  private async expectDeleted(version: Version): Promise<void> {
    const { status } = await this.request('GET', 'get deleted version', version);
    if (status !== 404 && status !== unanswered && status < 500)
      this.wrong.push(`${describe(version)} was deleted, and is answered ${status}`);
  }

  private request(method: string, what: string, { name, id }: Version) {
    const path = `${bucket}/${name}?versionId=${encodeURIComponent(id)}`;
    return this.client.request('s3', what, { method, path });
  }

  /** After recovery, acknowledged versions must be readable and listed, and deleted ones not. */
  async check(): Promise<readonly string[]> {
    for (const version of this.live.values())
      if (!(await this.read(version)))
        this.wrong.push(`${describe(version)} cannot be read in the end`);
    for (const name of names) await this.checkListing(name);
    return this.wrong;
  }

  private async checkListing(name: string): Promise<void> {
    const path = `${bucket}?versions&prefix=${encodeURIComponent(name)}`;
    const { status, body } = await this.client.request('s3', 'list versions', {
      method: 'GET',
      path,
    });
    if (status !== 200) this.wrong.push(`the versions of ${name} are listed with ${status}`);
    const listed = [...body.toString().matchAll(/<VersionId>([^<]*)</g)].map(([, id = '']) => id);
    for (const version of this.live.values())
      if (version.name === name && !listed.includes(version.id))
        this.wrong.push(`${describe(version)} is not listed`);
    for (const id of listed) {
      const deleted = this.deleted.get(id);
      if (deleted !== undefined) this.wrong.push(`${describe(deleted)} was deleted, and is listed`);
    }
  }
}

const describe = ({ name, id, write }: Version): string =>
  `version ${id} of ${name}, write ${write}`;
