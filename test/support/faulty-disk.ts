/**
 * A file system whose faults lie below it: ext4 on a loop device, on a file that a FUSE server
 * provides. Pausing the server hangs the disk, and killing it fails every read and write.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { loadKoffi } from '#common/system/koffi';
import { until } from '#common/testing/until';
import { run, runOk } from './cloud.ts';

/** Mounts an empty file system on `mountPoint`, with its image beside it. */
export async function mountImage(mountPoint: string): Promise<void> {
  await runOk('mount', ['-o', 'loop', await makeImage(mountPoint), mountPoint]);
}

async function makeImage(mountPoint: string): Promise<string> {
  const image = `${mountPoint}.img`;
  fs.mkdirSync(mountPoint);
  await runOk('mkfs.ext4', ['-q', '-E', 'assume_storage_prezeroed=1', image, '2G']);
  return image;
}

export class FaultyDisk {
  readonly mountPoint: string;
  private readonly server: ChildProcess;

  private constructor(mountPoint: string, server: ChildProcess) {
    this.mountPoint = mountPoint;
    this.server = server;
  }

  static async mount(mountPoint: string): Promise<FaultyDisk> {
    const [image, file] = [await makeImage(mountPoint), `${mountPoint}.fuse`];
    fs.writeFileSync(file, '');
    // Not QEMU's own FUSE export: in 7.2 its file system got corrupt under concurrent writes.
    // A paused server that outlived the test would leave the disk hung for good.
    const server = spawn('setpriv', [
      ...['--pdeathsig', 'KILL', 'nbdfuse', file],
      ...['--socket-activation', 'qemu-nbd', '--format=raw', image],
    ]);
    await until(() => fs.statSync(file).size > 0);
    const loop = (await runOk('losetup', ['--find', '--show', '--direct-io=on', file])).trim();
    // It inherits the kind of the host's disk, and a hard disk would get time to spin up.
    fs.writeFileSync(`${loop.replace('/dev', '/sys/block')}/queue/rotational`, '0');
    // The loop device is in use then, so it is detached when the file system is unmounted.
    await runOk('mount', [loop, mountPoint]).finally(() => runOk('losetup', ['--detach', loop]));
    return new FaultyDisk(mountPoint, server);
  }

  hang(): void {
    this.server.kill('SIGSTOP');
  }

  resume(): void {
    this.server.kill('SIGCONT');
  }

  /** Lets the server run for a moment every 600 ms, until `signal` aborts. */
  async stutter(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      this.hang();
      await sleep(600);
      this.resume();
      await sleep(1);
    }
  }

  fail(): void {
    this.server.kill('SIGKILL');
  }

  /** Evicts the index tables from memory, in whichever process maps them. */
  async evictIndex(): Promise<void> {
    const parameters = Array.from({ length: 6 }, (_, at) => (at === 2 ? 'void *' : 'long'));
    const syscall = loadKoffi().load(null).func('syscall', 'long', parameters);
    const [pidfdOpen, processMadvise, pageOut] = [434, 440, 21];
    for (const pid of fs.readdirSync('/proc').filter((name) => /^\d+$/.test(name))) {
      const maps = await fs.promises.readFile(`/proc/${pid}/maps`, 'utf8').catch(() => '');
      for (const line of maps.split('\n').filter((one) => one.includes(`${this.mountPoint}/`))) {
        const [first = 0n, end = 0n] = line.split(/[- ]/, 2).map((hex) => BigInt(`0x${hex}`));
        const process = Number(syscall(pidfdOpen, Number(pid), null, 0, 0, 0));
        syscall(processMadvise, process, BigUint64Array.of(first, end - first), 1, pageOut, 0);
        fs.closeSync(process);
      }
    }
    const drop = ['-exec', 'dd', 'if={}', 'iflag=nocache', 'count=0', 'status=none', ';'];
    await runOk('find', [this.mountPoint, '-name', '*.ldb', ...drop]);
  }

  async remove(): Promise<void> {
    this.fail();
    for (const path of [this.mountPoint, `${this.mountPoint}.fuse`])
      await run('umount', ['--lazy', path]);
  }
}
