/** Databases for tests, on the engines that every store must work on. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  type Clock,
  defaultsOf,
  type Logger,
  silentLogger,
  systemClock,
  systemDisk,
} from '#common';
import {
  type ModuleMigrations,
  openState,
  type State,
  type StateSettings,
  stateSettings,
} from '../index.ts';
import { TestPostgres } from './postgres.ts';
import { openInSameThread } from './same-thread.ts';

export type EngineName = 'sqlite' | 'postgres';
/** The engines of this run. A file that declares `@also postgresql` runs once on each. */
export const engines: readonly EngineName[] = [
  process.env.PILEUS_TEST_ENGINE === 'postgres' ? 'postgres' : 'sqlite',
];

/** One server for all tests of a process. */
let server: TestPostgres | undefined;

export function postgresServer(): TestPostgres {
  server ??= TestPostgres.start();
  return server;
}

/** An empty database, which several states may open. */
export class TestDatabase {
  readonly engine: EngineName;
  readonly folder: string;
  private readonly url: string;
  private readonly hasThread: boolean;
  private readonly opened: State[] = [];

  /** `hasThread`: SQLite runs in its own thread, as in the product. */
  constructor(engine: EngineName, { hasThread = false } = {}) {
    this.hasThread = hasThread;
    this.engine = engine;
    this.folder = fs.mkdtempSync(join(tmpdir(), 'pileus-state-'));
    this.url = engine === 'postgres' ? postgresServer().database() : '';
  }

  get path(): string {
    return join(this.folder, 'deep', 'state.sqlite');
  }

  get settings(): StateSettings {
    return { ...defaultsOf(stateSettings), url: this.url };
  }

  async open(
    migrations: readonly ModuleMigrations[],
    options: {
      readonly settings?: Partial<StateSettings>;
      readonly clock?: Clock;
      readonly log?: Logger;
    } = {},
  ): Promise<State> {
    const state = await openState({
      path: this.path,
      settings: { ...this.settings, ...options.settings },
      migrations,
      disk: systemDisk,
      clock: options.clock ?? systemClock,
      log: options.log ?? silentLogger,
      openSqlite: this.hasThread ? undefined : openInSameThread,
      strict: true,
    });
    this.opened.push(state);
    return state;
  }

  async remove(): Promise<void> {
    for (const state of this.opened.reverse()) await state.close();
    fs.rmSync(this.folder, { recursive: true, force: true });
  }
}
