/** A private PostgreSQL server for tests, on a Unix socket. It ends with the test process. */
import { type SpawnSyncReturns, spawn, spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findTestProgram } from '../../../common/testing/programs.ts';

const programs = '/usr/lib/postgresql';

export class TestPostgres {
  readonly folder: string;
  private readonly identity: { uid: number; gid: number } | undefined;
  private databases = 0;

  private constructor(folder: string, identity: { uid: number; gid: number } | undefined) {
    this.folder = folder;
    this.identity = identity;
  }

  static start(): TestPostgres {
    const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-postgres-'));
    // PostgreSQL refuses to run as root.
    const identity = process.getuid?.() === 0 ? { uid: idOf('-u'), gid: idOf('-g') } : undefined;
    if (identity !== undefined) fs.chownSync(folder, identity.uid, identity.gid);
    const server = new TestPostgres(folder, identity);
    endWithThisProcess(folder);
    server.run('initdb', ['-D', join(folder, 'data'), '-A', 'trust', '-U', 'pileus', '--no-sync']);
    server.up();
    return server;
  }

  up(moreOptions = ''): void {
    // Without fsync, only a crash of the machine loses data, and not one of the server.
    const options = `-k ${this.folder} -c listen_addresses= -c fsync=off -c shared_buffers=16MB -c max_connections=60 ${moreOptions}`;
    const log = join(this.folder, 'log');
    this.run('pg_ctl', ['-D', join(this.folder, 'data'), '-l', log, '-o', options, '-w', 'start']);
  }

  /** Stops immediately, like a crash. */
  down(): void {
    this.run('pg_ctl', ['-D', join(this.folder, 'data'), '-m', 'immediate', '-w', 'stop']);
  }

  database(): string {
    const name = `test${this.databases++}`;
    this.run('createdb', ['-h', this.folder, '-U', 'pileus', name]);
    return `postgresql://pileus@localhost/${name}?host=${encodeURIComponent(this.folder)}`;
  }

  remove(): void {
    const pid = join(this.folder, 'data/postmaster.pid');
    if (fs.existsSync(pid))
      process.kill(Number(fs.readFileSync(pid, 'utf8').split('\n')[0]), 'SIGQUIT');
    fs.rmSync(this.folder, { recursive: true, force: true, maxRetries: 20, retryDelay: 50 });
  }

  run(program: string, args: readonly string[]): void {
    const path = findTestProgram(program) ?? join(programs, newest(), 'bin', program);
    const ran: SpawnSyncReturns<string> = spawnSync(path, args, {
      cwd: this.folder,
      encoding: 'utf8',
      // The server would inherit pipes and keep them open.
      stdio: ['ignore', 'ignore', 'ignore'],
      ...this.identity,
    });
    if (ran.status !== 0) throw new Error(`${program} failed (${ran.status}): see ${this.folder}`);
  }
}

/** A shell waits for this process's pipe to close, so the cleanup also runs after SIGKILL. */
function endWithThisProcess(folder: string): void {
  const end = 'cat; kill -QUIT "$(head -n 1 "$0/data/postmaster.pid")"; sleep 1; rm -rf "$0"';
  const shell = spawn('/bin/sh', ['-c', end, folder], {
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
  });
  shell.unref();
  if (shell.stdin instanceof Socket) shell.stdin.unref();
}

function newest(): string {
  const versions = fs.existsSync(programs) ? fs.readdirSync(programs).sort() : [];
  const version = versions.at(-1);
  if (version === undefined)
    throw new Error('PostgreSQL is missing: apt-get install -y --no-remove postgresql');
  return version;
}

function idOf(flag: '-u' | '-g'): number {
  return Number(spawnSync('id', [flag, 'postgres'], { encoding: 'utf8' }).stdout.trim());
}
