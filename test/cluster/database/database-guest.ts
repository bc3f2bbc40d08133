/** An emulated guest that inserts numbers into PostgreSQL on a volume and prints each commit. */
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { blockDevice } from '../../../compute-hooks/drivers/qemu/arguments.ts';
import { Guest } from '../../support/guest.ts';
import { makeDatabaseDisk, makeProgramsDisk } from './database-disks.ts';

/** Commits pause with the volume, and an API node starts slowly on a busy host. */
const silentMsMax = 300_000;

/** The guest image's options for a busy host; see its `extlinux.conf`. */
const kernelArguments = 'console=ttyS0 panic=-1 tsc=unstable no_timer_check';

const builder = join(import.meta.dirname, '../../../tools/guest-image/build.sh');

/** Built once. Guests change only the database, which is first copied to a volume. */
export class DatabaseFiles {
  readonly folder: string;

  constructor(folder: string) {
    this.folder = folder;
    fs.mkdirSync(folder, { recursive: true });
    execFileSync(builder, ['--boot', folder], { stdio: ['ignore', 'ignore', 'inherit'] });
    makeProgramsDisk(folder, this.path('busybox'), this.path('programs.raw'));
    makeDatabaseDisk(folder, this.path('database.raw'));
  }

  path(name: string): string {
    return join(this.folder, name);
  }
}

export class DatabaseGuest {
  /** `nbd+unix:///EXPORT?socket=PATH`. */
  readonly uri: string;
  private readonly guest: Guest;

  constructor(files: DatabaseFiles, uri: string) {
    this.uri = uri;
    this.guest = new Guest([
      ...['-kernel', files.path('vmlinuz'), '-initrd', files.path('initrd.gz')],
      ...['-append', kernelArguments, '-nic', 'none'],
      ...['-device', 'virtio-rng-pci'],
      ...[
        '-drive',
        `file=${files.path('programs.raw')},format=raw,if=none,id=programs,snapshot=on`,
      ],
      ...['-device', 'virtio-blk-pci,drive=programs'],
      ...['-blockdev', JSON.stringify(deviceOf(uri))],
      ...['-device', 'virtio-blk-pci,drive=database'],
    ]);
  }

  get isRunning(): boolean {
    return this.guest.isRunning;
  }

  /** The last number that the guest reported as committed. */
  get committed(): number {
    const output = this.guest.console;
    const end = output.lastIndexOf('\r\n');
    const from = output.lastIndexOf('committed ', end);
    return from < 0 ? 0 : Number.parseInt(output.slice(from + 'committed '.length, end), 10);
  }

  async commitsMore(count: number): Promise<void> {
    const target = this.committed + count;
    let last = this.signOfLife;
    for (let sinceMs = performance.now(); this.committed < target;) {
      await sleep(20);
      if (this.signOfLife !== last) sinceMs = performance.now();
      last = this.signOfLife;
      if (performance.now() - sinceMs > silentMsMax || !this.guest.isRunning)
        throw new Error(`${target} was never committed: ${this.guest.console.slice(-4000)}`);
    }
  }

  /** Also advances before the first commit, which takes long on a busy host. */
  private get signOfLife(): number {
    return this.committed === 0 ? this.guest.console.length : this.committed;
  }

  /** Shuts down cleanly, and returns the last committed number. */
  async shutDown(): Promise<number> {
    await this.guest.poweroff();
    if (!this.guest.console.includes('unmounted'))
      throw new Error(`the guest did not end in order: ${this.guest.console.slice(-4000)}`);
    return this.committed;
  }

  keepConsole(folder: string): void {
    fs.writeFileSync(join(folder, 'guest.log'), this.guest.console);
  }

  kill(): Promise<void> {
    return this.guest.kill();
  }
}

/** The same block device options as for a server. */
function deviceOf(uri: string): object {
  const { pathname, searchParams } = new URL(uri);
  const path = searchParams.get('socket') ?? '';
  const device = blockDevice({
    id: 'database',
    serial: 'database',
    device: 'vdb',
    bootIndex: undefined,
    socketPath: path,
    exportName: pathname.slice(1),
    readOnly: false,
  });
  return { ...device, 'node-name': 'database', server: { type: 'unix', path } };
}
