/** A host that mounts the volume `files` by its export, and keeps writing synced files to it. */
import { hash } from 'node:crypto';
import { join } from 'node:path';
import { noise } from '#common/testing/noise';
import type { TestMachine } from '../../support/machines/test-machine.ts';
import { Probe } from '../failover/probe.ts';

const exportName = 'mount-web1';
/** A mount waits without a limit, so this only ends a test that hangs. */
const patience = { timeoutMs: 900_000 };

const contentOf = (n: number) => noise(1 + ((n * 7_919) % 40_000), `file ${n}`);

export class SyncedFiles {
  /** One for each time that the host began to write, which has a folder of its own. */
  readonly writers: Probe[] = [];
  private readonly host: TestMachine;
  private readonly folder: string;

  constructor(host: TestMachine) {
    this.host = host;
    this.folder = join(host.data, '..', 'files');
  }

  /** As in docs/recipes/mount-volume.md. */
  async mount(member: TestMachine): Promise<void> {
    const input = await member.pileus(['volume', 'export', 'files', '--tls', '--id', exportName]);
    await this.host.sh(`${this.host.program} volume mount - ${this.folder}`, { input });
  }

  async unmount(member: TestMachine): Promise<void> {
    await this.host.sh(`${this.host.program} volume unmount ${this.folder}`);
    await member.pileus(['volume', 'detach', 'files', exportName]);
  }

  /** Like a power loss of the host. */
  async cutOff(): Promise<void> {
    const { folder, host } = this;
    await host.sh(`if grep -qF ' ${folder} ' /proc/mounts; then
      ${host.program} volume unmount ${folder} --force; fi`);
  }

  startWriting(): Probe {
    const folder = join(this.folder, `${this.writers.length}`);
    const writer = new Probe({
      name: `folder ${this.writers.length}`,
      everyMs: 1_000,
      inFlightMax: 1,
      write: (n) =>
        this.host.sh(`mkdir -p ${folder}; cd ${folder}; cat >${n}; sync ${n} . ..`, {
          ...patience,
          input: contentOf(n),
        }),
      findLost: (numbers) => this.findLost(folder, numbers),
    });
    this.writers.push(writer);
    return writer;
  }

  /** Direct reads reach the cloud, and not the host's cache. */
  private async findLost(folder: string, numbers: readonly number[]): Promise<number[]> {
    const read = `dd if=${folder}/$n iflag=direct,noatime bs=64K status=none | md5sum`;
    const script = `for n in ${numbers.join(' ')}; do ${read}; done`;
    const sums = (await this.host.run(['sh', '-c', script], patience)).stdout.split('\n');
    return numbers.filter((n, at) => !sums[at]?.startsWith(hash('md5', contentOf(n))));
  }
}
