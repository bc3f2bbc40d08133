/** Identity and a follower on an in-memory disk, over a link that a test can cut or freeze. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import {
  Failure,
  MemoryDisk,
  noObservers,
  readWhole,
  replaceWhole,
  silentLogger,
  systemDisk,
  systemRandom,
} from '#common';
import { type EngineName, TestDatabase } from '../../state/testing/engines.ts';
import { ensureEncryptionKey } from '../at-rest-cipher.ts';
import { IdentityFollower, type IdentitySource } from '../follower.ts';
import { startTestCloud, type TestCloud } from './cloud.ts';
import { shiftedClock } from './shifted-clock.ts';

export const copyPath = '/identity.copy';
const sealingKeyPath = '/sealing.key';

export class Planes {
  readonly clock = shiftedClock();
  readonly database: TestDatabase;
  disk = new MemoryDisk();
  /** In both directions, calls over a cut link fail, and those over a frozen one hang. */
  link: 'up' | 'cut' | 'frozen' = 'up';
  readonly asked: string[] = [];
  sealingKey: Buffer = Buffer.alloc(0);
  follower: IdentityFollower;
  private running: TestCloud | undefined;

  private constructor(database: TestDatabase) {
    this.database = database;
    this.follower = this.newFollower();
  }

  static async start(database: EngineName | TestDatabase = 'sqlite'): Promise<Planes> {
    const planes = new Planes(typeof database === 'string' ? new TestDatabase(database) : database);
    const keyFile = join(planes.database.folder, 'sealing.key');
    planes.sealingKey = await ensureEncryptionKey(systemDisk, keyFile, systemRandom);
    await replaceWhole(planes.disk, sealingKeyPath, planes.sealingKey);
    await planes.startControl();
    return planes;
  }

  get cloud(): TestCloud {
    if (this.running === undefined) throw new Error('the control plane is stopped');
    return this.running;
  }

  async startControl(): Promise<void> {
    this.running = await startTestCloud({
      folder: this.database.folder,
      state: this.database.settings,
      clock: this.clock,
      // Longer than any test, so that nothing depends on polling.
      settings: { followMs: 3_600_000 },
      copy: {
        disk: this.disk,
        path: copyPath,
        changed: () => this.over(() => this.follower.changed()),
      },
    });
  }

  async stopControl(): Promise<void> {
    const { running } = this;
    this.running = undefined;
    await running?.close();
  }

  async restartFollower(): Promise<void> {
    await this.follower.close();
    this.follower = this.newFollower();
  }

  readCopy(): Promise<Buffer> {
    return readWhole(this.disk, copyPath, 2 ** 30);
  }

  async close(): Promise<void> {
    await this.stopControl();
    await this.follower.close();
    fs.rmSync(this.database.folder, { recursive: true, force: true });
  }

  private newFollower(): IdentityFollower {
    const overLink = <T>(name: string, call: (source: IdentitySource) => Promise<T>) => {
      this.asked.push(name);
      const { running } = this;
      return this.over(async () => {
        if (running === undefined) throw away();
        return structuredClone(await call(running.identity.source));
      });
    };
    return new IdentityFollower({
      disk: this.disk,
      path: copyPath,
      sealingKeyPath,
      verifiedMax: 100,
      clock: this.clock,
      random: systemRandom,
      log: silentLogger,
      observers: noObservers,
      isShared: this.database.engine === 'postgres',
      source: {
        publishIdentity: (how) => overLink(how, (source) => source.publishIdentity(how)),
        logIn: (...args) => overLink('logIn', (source) => source.logIn(...args)),
        validateLentToken: (token) => overLink('lent', (source) => source.validateLentToken(token)),
      },
    });
  }

  private over<T>(call: () => Promise<T>): Promise<T> {
    if (this.link === 'up') return call();
    return this.link === 'cut' ? Promise.reject(away()) : new Promise(() => {});
  }
}

const away = () => new Failure('unreachable', 'plane-away', 'The other plane does not run');
