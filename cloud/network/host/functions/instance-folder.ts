/** An instance's files, private to root. The daemon sees `config` and `run` as bind mounts. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { Failure, ifThere } from '#common';
import type { Assignment } from './messages.ts';

/** What a later process needs to adopt the instance. */
export interface InstanceProgress {
  /** The assignment whose files and links are in place. */
  readonly written?: Assignment;
  /** What the daemon with this pid has loaded. */
  readonly applied?: { readonly pid: number; readonly assignment: Assignment };
}

/** Above the ranges of accounts, subordinate IDs and systemd's containers. */
const firstUid = 0x7e_00_00_00;
const logBytesMax = 256 * 1024;

export function isPrivate(folder: string): boolean {
  const stats = fs.lstatSync(folder);
  return stats.isDirectory() && stats.uid === 0 && (stats.mode & 0o077) === 0;
}

export class InstanceFolder {
  /** The daemon's user and group. Instances that share one by chance still share no namespace. */
  readonly uid: number;
  private readonly root: string;
  private readonly id: string;

  constructor(root: string, id: string) {
    this.root = root;
    this.id = id;
    this.uid = firstUid + Number.parseInt(id.slice(0, 6), 16);
  }

  path(...names: readonly string[]): string {
    return join(this.root, this.id, ...names);
  }

  read(name: string): string {
    return ifThere(() => fs.readFileSync(this.path(name), 'utf8')) ?? '';
  }

  open(): InstanceProgress {
    fs.mkdirSync(this.root, { recursive: true, mode: 0o700 });
    // Anyone may create names in /dev/shm.
    if (!isPrivate(this.root))
      throw new Failure(
        'denied',
        'function-folder-foreign',
        `${this.root} is not a private folder of root: delete it`,
      );
    this.makeFolder('run');
    return JSON.parse(this.read('progress.json') || '{}');
  }

  save(progress: InstanceProgress): void {
    this.replace(this.path('progress.json'), JSON.stringify(progress), 0);
  }

  /** Replaces the files one by one, because the folder itself is mounted. */
  write(folder: 'config' | 'candidate', files: Readonly<Record<string, string>>): void {
    this.makeFolder(folder);
    for (const [name, content] of Object.entries(files)) {
      if (!/^\w[\w.-]*$/.test(name))
        throw new Failure(
          'bug',
          'function-file-name',
          `Invalid name of a function's file: ${name}`,
        );
      this.replace(this.path(folder, name), content, this.uid);
    }
    for (const name of fs.readdirSync(this.path(folder)))
      if (!Object.hasOwn(files, name)) fs.rmSync(this.path(folder, name));
  }

  trimLog(): void {
    const log = this.path('log');
    if ((ifThere(() => fs.statSync(log).size) ?? 0) > logBytesMax) fs.truncateSync(log);
  }

  private makeFolder(name: string): void {
    fs.mkdirSync(this.path(name), { recursive: true, mode: 0o700 });
    fs.chownSync(this.path(name), this.uid, this.uid);
  }

  private replace(path: string, content: string, uid: number): void {
    const next = this.path('next');
    fs.writeFileSync(next, content, { mode: 0o600 });
    fs.chownSync(next, uid, uid);
    fs.renameSync(next, path);
  }
}
