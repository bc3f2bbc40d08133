/** Versions of objects, written and deleted over either API node: each stays what it was until it is deleted itself, and then it stays away. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Random } from '#common';
import { unanswered } from './figures.ts';
import { bodyOf, writeOf } from './labelled-body.ts';
import type { StormClient } from './storm-client.ts';

const bucket = '/versioned';
const names = Array.from({ length: 6 }, (_, at) => `versions/${at}.`);
const lengths = [300, 20_000, 150_000];
/** More are deleted, so that each can be looked at in the end. */
const keptMax = 25;

interface Version {
  readonly name: string;
  readonly id: string;
  readonly write: number;
}

export class VersionedObjects {
  readonly wrong: string[] = [];
  acknowledged = 0;
  private readonly client: StormClient;
  private readonly kept = new Map<string, Version>();
  private readonly gone = new Map<string, Version>();
  /** Deletions that nobody answered. */
  private readonly unsure = new Set<string>();
  private lastWrite = 0;

  constructor(client: StormClient) {
    this.client = client;
  }

  async prepare(): Promise<void> {
    const enabled = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
    for (const call of [{ path: bucket }, { path: `${bucket}?versioning`, body: enabled }]) {
      const { status } = await this.client.ask('s3', 'prepare', { method: 'PUT', ...call });
      if (status !== 200) throw new Error(`${call.path}: ${status}`);
    }
    // The other API nodes hear of it a little later.
    for (let informed = 0; informed < this.client.frontCount; ) {
      const put = { method: 'PUT', path: `${bucket}/first`, body: 'first' };
      const { headers } = await this.client.ask('s3', 'prepare', put);
      informed = headers['x-amz-version-id'] === undefined ? 0 : informed + 1;
    }
  }

  async run(restMs: number, random: Random, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const name = names[random.below(names.length)] ?? '';
      const all = [...this.kept.values()].filter((version) => version.name === name);
      const one = all[random.below(Math.max(1, all.length))];
      const deleted = [...this.gone.values()][random.below(Math.max(1, this.gone.size))];
      if (all.length > keptMax || (one !== undefined && random.below(10) === 0))
        await this.remove(all[0] ?? (one as Version));
      else if (one === undefined || random.below(2) === 0) await this.put(name, random);
      else await this.read(one);
      if (deleted !== undefined && random.below(4) === 0) await this.expectGone(deleted);
      await sleep(restMs * 2 * random.unit());
    }
  }

  private async put(name: string, random: Random): Promise<void> {
    this.lastWrite += 1;
    const write = this.lastWrite;
    const body = bodyOf(name, write, lengths[random.below(lengths.length)] ?? 0);
    const put = { method: 'PUT', path: `${bucket}/${name}`, body };
    const { status, headers } = await this.client.ask('s3', 'put version', put);
    if (status === unanswered || status >= 500) return;
    const id = headers['x-amz-version-id'];
    if (status !== 200 || typeof id !== 'string') {
      this.wrong.push(`write ${write} of ${name} was answered ${status}, version ${id}`);
      return;
    }
    this.kept.set(id, { name, id, write });
    this.acknowledged += 1;
  }

  private async remove(version: Version): Promise<void> {
    const { status } = await this.ask('DELETE', 'delete version', version);
    this.kept.delete(version.id);
    if (status === 204) this.gone.set(version.id, version);
    else if (status === unanswered || status >= 500) this.unsure.add(version.id);
    else this.wrong.push(`deleting ${tell(version)} was answered ${status}`);
  }

  /** False when there was no answer. */
  private async read(version: Version): Promise<boolean> {
    const { status, body } = await this.ask('GET', 'get version', version);
    if (status === unanswered || status >= 500) return false;
    if (status !== 200 || writeOf(version.name, body, 0) !== version.write)
      this.wrong.push(`${tell(version)} is read as ${status} ${body.toString('latin1', 0, 64)}`);
    return true;
  }

  private async expectGone(version: Version): Promise<void> {
    const { status } = await this.ask('GET', 'get deleted version', version);
    if (status !== 404 && status !== unanswered && status < 500)
      this.wrong.push(`${tell(version)} was deleted, and is answered ${status}`);
  }

  private ask(method: string, what: string, { name, id }: Version) {
    const path = `${bucket}/${name}?versionId=${encodeURIComponent(id)}`;
    return this.client.ask('s3', what, { method, path });
  }

  /** After healing: each version that was acknowledged can be read and is listed, and none that was deleted. */
  async check(): Promise<readonly string[]> {
    for (const version of this.kept.values())
      if (!(await this.read(version)))
        this.wrong.push(`${tell(version)} cannot be read in the end`);
    for (const name of names) await this.checkListing(name);
    return this.wrong;
  }

  private async checkListing(name: string): Promise<void> {
    const path = `${bucket}?versions&prefix=${encodeURIComponent(name)}`;
    const { status, body } = await this.client.ask('s3', 'list versions', { method: 'GET', path });
    if (status !== 200) this.wrong.push(`the versions of ${name} are listed with ${status}`);
    const listed = [...body.toString().matchAll(/<VersionId>([^<]*)</g)].map(([, id = '']) => id);
    for (const version of this.kept.values())
      if (version.name === name && !listed.includes(version.id))
        this.wrong.push(`${tell(version)} is not listed`);
    for (const id of listed) {
      const deleted = this.gone.get(id);
      if (deleted !== undefined) this.wrong.push(`${tell(deleted)} was deleted, and is listed`);
    }
  }
}

const tell = ({ name, id, write }: Version): string => `version ${id} of ${name}, write ${write}`;
