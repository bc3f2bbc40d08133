/** The applications of one project: what they write all year, and the check of all of it. */
import { expect } from 'vitest';
import { seededRandom } from '#common';
import { until } from '#common/testing/until';
import { FilledBucket, mixedSize } from '../../cluster/full-disk/filled-bucket.ts';
import { MixedLoad, type Session } from '../../cluster/mixed-load.ts';
import { seed } from '../../end-to-end/test-data.ts';
import { type CloudInfo, openSwiftSession } from '../../support/cloud.ts';
import type { TestMachine } from '../../support/machines/test-machine.ts';
import { say, untilWorking } from '../failover/cluster-state.ts';
import type { SyncedFiles } from './synced-files.ts';

const user = {
  username: 'shop',
  project: 'shop',
  password: 'a long passphrase',
  domain: 'Default',
};
const loadOptions = { sizes: [1, 100, 4_096, 16_385, 70_000], namesPerClient: 150, restMs: 300 };

export class Tenant {
  private account: CloudInfo;
  private readonly load: MixedLoad;
  private readonly archive: FilledBucket;
  private readonly files: SyncedFiles;
  private stopping = new AbortController();
  private running = Promise.resolve();

  private constructor(account: CloudInfo, session: Session, files: SyncedFiles) {
    this.account = account;
    this.load = new MixedLoad(session, loadOptions);
    this.archive = new FilledBucket(account, seededRandom(seed), 'archive');
    this.files = files;
  }

  /** It has keys of its own, since the removal of a member replaces the administrator's. */
  static async create(member: TestMachine, files: SyncedFiles): Promise<Tenant> {
    const options = ['--project', user.project, '--password', user.password, '--s3', '--json'];
    const { s3 } = JSON.parse(await member.pileus(['user', 'create', user.username, ...options]));
    const account = { ...(await member.info()), admin: user, s3 };
    const tenant = new Tenant(account, await sessionOf(account), files);
    await tenant.load.prepare();
    await tenant.archive.create();
    return tenant;
  }

  /** Gives the stopped applications the endpoints that `member` publishes now. */
  async moveTo(member: TestMachine): Promise<void> {
    this.account = { ...this.account, endpoints: (await member.info()).endpoints };
    await this.reconnect();
  }

  private async reconnect(): Promise<void> {
    this.load.moveTo(await sessionOf(this.account));
    this.archive.moveTo(this.account);
  }

  start(): void {
    this.stopping = new AbortController();
    this.running = this.load.run(2, this.stopping.signal);
    this.files.startWriting();
  }

  async stop(): Promise<void> {
    this.stopping.abort();
    await Promise.all([this.running, ...this.files.writers.map((writer) => writer.stop())]);
  }

  async close(): Promise<void> {
    const stopped = this.stop();
    // A write to a cloud that has failed would wait for ever.
    await this.files.cutOff();
    await stopped;
    this.load.close();
  }

  async fillCloud(): Promise<void> {
    const refusals = await this.archive.fill(mixedSize);
    expect(new Set(refusals.map(({ status }) => status))).toEqual(new Set([507]));
  }

  /** Waits until every application has written again. */
  async untilWorking(): Promise<void> {
    const before = this.load.acknowledged;
    await this.archive.untilWritable();
    await until(() => this.load.acknowledged > before + 10);
    await untilWorking(this.files.writers.slice(-1));
  }

  /** The requests for objects that have failed since the last call. */
  takeRefusals(): string[] {
    return this.load.refused.splice(0);
  }

  async expectObjectsIntact(): Promise<void> {
    // The check of a name must not race its next write.
    const wasRunning = !this.stopping.signal.aborted;
    this.stopping.abort();
    await this.running;
    // The check retries nothing, and idle connections break when the shared address moves.
    await this.reconnect();
    expect(await this.load.check()).toEqual([]);
    if (wasRunning) {
      this.stopping = new AbortController();
      this.running = this.load.run(2, this.stopping.signal);
    }
    await this.archive.expectReadable();
    const mebibytes = Math.round(this.archive.liveBytes / 2 ** 20);
    say(`intact: ${this.load.acknowledged} changes of objects, ${mebibytes} MiB archived`);
  }

  async expectFilesIntact(): Promise<void> {
    const { writers } = this.files;
    expect(writers.flatMap(({ failures }) => failures)).toEqual([]);
    for (const writer of writers) expect(await writer.findLost()).toEqual([]);
    say(`intact: ${writers.flatMap(({ acknowledged }) => acknowledged).length} files`);
  }
}

async function sessionOf(account: CloudInfo): Promise<Session> {
  return {
    ...(await openSwiftSession(account)),
    s3: account.endpoints.s3,
    keys: account.s3,
    logIn: async () => (await openSwiftSession(account)).token,
  };
}
