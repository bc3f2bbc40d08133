/**
 * The folder `state/pg`: the configuration of PostgreSQL, Patroni and etcd, and their data.
 *
 * PostgreSQL refuses to run as root, and the user `postgres` cannot enter root's data folder. Under
 * root, each daemon therefore gets a mount namespace with this folder at `mountPoint`.
 */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { Failure, ifThere, systemFiles } from '#common';
import { runTool } from '#common/system/tools';
import { type DataFolder, syncFolder, writePrivate } from '#membership/folder/data-folder';
import { portOffsets } from './plan.ts';

const mountPoint = '/run/pileus-database';
const socketBytesMax = 107;

export class EngineFolder {
  private readonly root: string;
  private readonly port: number;
  private owner: { readonly uid: number; readonly gid: number } | undefined;

  constructor(folder: DataFolder, portBase: number) {
    this.root = folder.path('state', 'pg');
    this.port = portBase + portOffsets.postgres;
  }

  path(...parts: string[]): string {
    return join(this.root, ...parts);
  }

  /** The path inside the daemons' mount namespace. */
  inner(...parts: string[]): string {
    return join(this.owner === undefined ? this.root : mountPoint, ...parts);
  }

  url({ user, database }: { readonly user: string; readonly database: string }): string {
    return `postgresql://${user}@localhost:${this.port}/${database}?sslmode=disable&host=${encodeURIComponent(this.path('db'))}`;
  }

  get generation(): string | undefined {
    return ifThere(() => fs.readFileSync(this.path('generation'), 'utf8'));
  }

  /** The CA with which the daemons were last started. */
  get ca(): string | undefined {
    return ifThere(() => fs.readFileSync(this.path('ca.pem'), 'utf8'));
  }

  /** A base backup writes `pg_control` last. */
  get hasDatabase(): boolean {
    return fs.existsSync(this.path('db', 'data', 'global', 'pg_control'));
  }

  /** PostgreSQL deletes `standby.signal` when it is promoted. */
  get isStandby(): boolean {
    return fs.existsSync(this.path('db', 'data', 'standby.signal'));
  }

  async create(generation: string): Promise<void> {
    if (Buffer.byteLength(this.path('db', `.s.PGSQL.${this.port}`)) > socketBytesMax)
      throw new Failure(
        'invalid',
        'path-too-long',
        `${this.root} is too long for PostgreSQL's socket. Move the data folder to a shorter path`,
      );
    fs.mkdirSync(this.path('db'), { recursive: true, mode: 0o700 });
    if (process.getuid?.() === 0) {
      const idOf = async (flag: string) => Number(await runTool(['id', flag, 'postgres']));
      const [uid, gid] = [await idOf('-u'), await idOf('-g')];
      this.owner = { uid, gid };
      fs.mkdirSync(mountPoint, { recursive: true });
      // Root writes only where `postgres` cannot plant a symbolic link.
      fs.chownSync(this.root, 0, gid);
      fs.chmodSync(this.root, 0o750);
      if (fs.statSync(this.path('db')).uid !== uid)
        await runTool(['chown', '-hR', `${uid}:${gid}`, this.path('db')], { timeoutMs: Infinity });
    }
    if (this.generation !== generation) this.write('generation', generation);
    syncFolder(systemFiles, this.path('..'));
  }

  write(name: string, content: string): void {
    writePrivate(systemFiles, this.path(name), content);
    if (this.owner !== undefined) fs.chownSync(this.path(name), this.owner.uid, this.owner.gid);
  }

  /** Renames a directory to `NAME.old`, replacing an earlier directory of that name. */
  async retire(...parts: string[]): Promise<void> {
    const path = this.path(...parts);
    if (!fs.existsSync(path)) return;
    await fs.promises.rm(`${path}.old`, { recursive: true, force: true });
    fs.renameSync(path, `${path}.old`);
  }

  /** Wraps `command` to run as the daemons' user, and to get SIGTERM when this process exits. */
  wrap(command: readonly string[]): string[] {
    const tied = ['setpriv', '--pdeathsig=TERM', '--no-new-privs'];
    if (this.owner === undefined) return [...tied, ...command];
    const mount = `mount --no-mtab --bind "$0" ${mountPoint} && exec "$@"`;
    const user = [`--reuid=${this.owner.uid}`, `--regid=${this.owner.gid}`, '--clear-groups'];
    return [
      'unshare',
      '--mount',
      '--propagation=slave',
      'sh',
      '-c',
      mount,
      this.root,
      ...tied,
      ...user,
      ...command,
    ];
  }
}
