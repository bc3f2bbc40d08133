/** Disks and guests for the tests of drivers. */
import { type ChildProcess, spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { until } from '#common/testing/until';
import type { GuestDisk, GuestSpec } from '../drivers/driver.ts';

export const idOf = (number: number) =>
  `00000000-0000-4000-8000-${String(number).padStart(12, '0')}`;

export class Disks {
  private readonly servers = new Map<number, ChildProcess>();
  private readonly folder: string;

  constructor(folder: string) {
    this.folder = folder;
  }

  async disk(number: number): Promise<GuestDisk> {
    const sockets = join(this.folder, 'sockets');
    fs.mkdirSync(sockets, { recursive: true, mode: 0o711 });
    const socketPath = join(sockets, `nbd${number}`);
    if (!this.servers.has(number)) {
      const file = join(this.folder, `disk${number}`);
      if (!fs.existsSync(file)) fs.writeFileSync(file, Buffer.alloc(1024 * 1024));
      const args = ['-k', socketPath, '-f', 'raw', '-t', '-e', '128', '-x', 'disk', file];
      this.servers.set(number, spawn('qemu-nbd', args, { stdio: 'inherit' }));
      await until(() => fs.existsSync(socketPath));
      // Guests run as other users.
      fs.chmodSync(socketPath, 0o666);
    }
    return {
      id: idOf(1000 + number),
      device: `vd${'abcdef'[number] ?? 'z'}`,
      bootIndex: number === 0 ? 0 : undefined,
      socketPath,
      exportName: 'disk',
      readOnly: false,
      serial: `${number}`.padStart(8, '0') + idOf(number).slice(8),
    };
  }

  /** Drops the connections, as a gateway does when a volume is extended. */
  async grow(number: number, sizeBytes: number): Promise<void> {
    const server = this.servers.get(number);
    const ended = new Promise((resolve) => server?.once('exit', resolve));
    server?.kill('SIGKILL');
    await ended;
    this.servers.delete(number);
    fs.truncateSync(join(this.folder, `disk${number}`), sizeBytes);
    fs.rmSync(join(this.folder, 'sockets', `nbd${number}`));
    await this.disk(number);
  }

  close(): void {
    for (const server of this.servers.values()) server.kill('SIGKILL');
  }
}

export const specOf = (number: number, disks: readonly GuestDisk[]): GuestSpec => ({
  id: idOf(number),
  name: `guest-${number}`,
  vcpus: 1,
  memoryMib: 64,
  disks,
  ports: [],
  configDrive: Buffer.alloc(2048),
});
