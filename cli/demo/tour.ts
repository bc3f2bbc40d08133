/** The tour of `pileus demo`: the README's commands, with the real `openstack` client. */

import { join } from 'node:path';
import { Failure } from '#common/failure';
import { ensurePackages, packagesFor } from '#common/system/packages';
import type { CloudInfo } from '#core/control/calls/call-results';
import { dataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { demoFailure, Shell } from './shell.ts';

const launcher = join(import.meta.dirname, '../../pileus');
/** Longer than the time limits of the operation that builds the image. */
const imageMs = 2_400_000;
const proof = 'written before the cloud was killed';
const ssh =
  'ssh -i key -o BatchMode=yes -o ConnectTimeout=120 -o LogLevel=ERROR -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null';

export interface TourOptions {
  readonly folder: string;
  readonly portBase: number;
  readonly say: (line: string) => void;
}

export async function runDemoTour(options: TourOptions): Promise<void> {
  const { say, folder } = options;
  const needed = [...packagesFor.demo, ...packagesFor.guest, ...packagesFor.networks];
  ensurePackages(needed, 'the demonstration');
  const shell = new Shell({ folder, say });
  const tour = new Tour(shell, say, join(folder, 'data'));
  await tour.up(`--port-base ${options.portBase}`);
  await tour.network();
  const address = await tour.server();
  await tour.disk(address);
  await tour.crash(address);
  await tour.end(address);
  await tour.down();
  say('\nDone: all commands succeeded, and what the guest had synced was there after the kill.');
}

class Tour {
  private readonly shell: Shell;
  private readonly log: (line: string) => void;
  private readonly data: string;
  private pid = 0;

  constructor(shell: Shell, log: (line: string) => void, data: string) {
    this.shell = shell;
    this.log = log;
    this.data = data;
  }

  async up(more: string): Promise<void> {
    const startedMs = performance.now();
    const command = `./pileus up --data data ${more}`.trim();
    this.log(`\n$ ${command}`);
    const answer = await this.shell.line(
      `'${launcher}' up --json --data '${this.data}' ${more}`.trim(),
      { quietly: true },
    );
    const info = JSON.parse(answer) as CloudInfo;
    this.pid = info.pid;
    this.log(`healthy after ${secondsSince(startedMs)} s, pid ${info.pid}`);
    Object.assign(this.shell.variables, {
      OS_CLIENT_CONFIG_FILE: join(this.data, 'clouds.yaml'),
      OS_CLOUD: 'pileus',
    });
    if (more === '') return;
    this.log('preparing the image pileus-guest (the first run builds it from packages)');
    await this.shell.waitFor('the image pileus-guest', imageMs, async () => {
      const operation = await this.lastOperation('pileus-guest');
      if (operation === undefined) return { state: 'not started' };
      if (operation.state === 'succeeded') return { result: undefined };
      if (operation.ended_at === null) return { state: `step ${operation.step}` };
      throw demoFailure(
        `The image pileus-guest could not be created: ${operation.error?.message ?? operation.state}`,
      );
    });
  }

  private async lastOperation(resource: string) {
    const [operation] = await call(dataFolder(this.data), 'operation-list', { resource, limit: 1 });
    return operation;
  }

  async network(): Promise<void> {
    const { shell } = this;
    await shell.line(
      "ssh-keygen -q -t ed25519 -N '' -f key && openstack keypair create --public-key key.pub mine -f value -c fingerprint",
    );
    await shell.line('openstack network create inside -f value -c id');
    await shell.line(
      'openstack subnet create --network inside --subnet-range 10.1.0.0/24 inside -f value -c gateway_ip',
    );
    await shell.line(
      'openstack router create --external-gateway public out -f value -c id && openstack router add subnet out inside',
    );
    await shell.line(
      'openstack security group rule create --protocol tcp --dst-port 22 default -f value -c id',
    );
  }

  /** Creates the server and waits until the guest responds. */
  async server(): Promise<string> {
    const { shell } = this;
    const startedMs = performance.now();
    const id = await shell.line(
      'openstack server create --image pileus-guest --flavor m1.tiny --network inside --key-name mine --wait web -f value -c id',
    );
    const address = await shell.line(
      'openstack floating ip create public -f value -c floating_ip_address',
    );
    await shell.line(`openstack server add floating ip web ${address}`);
    this.log(`\n$ ssh -i key root@${address} hostname`);
    // Only the TCP connect gets a short limit: an emulated guest's SSH handshake is slow.
    await shell.until(
      `timeout 3 bash -c ': < /dev/tcp/${address}/22'`,
      'the guest to open port 22',
    );
    this.log(await shell.until(`${ssh} root@${address} hostname`, 'the guest to accept SSH'));
    this.log(
      `from \`server create\` to the ssh prompt: ${secondsSince(startedMs)} s; time in Pileus (` +
        `scheduling to running guest): ${await this.creationTime(id)} s; the rest is the guest's boot and the start of four clients`,
    );
    return address;
  }

  /** The recorded duration of the operation that created the server. */
  private async creationTime(serverId: string): Promise<string> {
    const operation = await this.lastOperation(serverId);
    if (!operation?.ended_at || operation.created_at === null)
      throw new Failure(
        'bug',
        'demo-no-operation',
        `Server ${serverId} has no finished operation. Report this as a bug`,
      );
    return ((Date.parse(operation.ended_at) - Date.parse(operation.created_at)) / 1000).toFixed(2);
  }

  async disk(address: string): Promise<void> {
    const { shell } = this;
    await shell.line('openstack volume create --size 1 data -f value -c id');
    await shell.line('openstack server add volume web data -f value -c Device');
    await shell.until(`${ssh} root@${address} test -b /dev/vdb`, 'the guest to detect the volume');
    await this.inGuest(
      address,
      `mkfs.ext4 -q /dev/vdb && mkdir -p /data && mount /dev/vdb /data && echo '${proof}' > /data/proof && sync && df -h /data`,
    );
  }

  private async inGuest(address: string, command: string): Promise<string> {
    this.log(`\n$ ssh -i key root@${address}\nroot@web# ${command}`);
    const answer = await this.shell.line(`${ssh} root@${address} "${command}"`, { quietly: true });
    this.log(answer);
    return answer;
  }

  /** Kills the cloud. The guest survives, and continues once the cloud has restarted. */
  async crash(address: string): Promise<void> {
    this.log(`\n$ kill -9 ${this.pid}`);
    process.kill(this.pid, 'SIGKILL');
    await this.up('');
    const answer = await this.inGuest(
      address,
      'cat /data/proof && echo and after it >> /data/proof && sync && uptime',
    );
    if (!answer.startsWith(proof))
      throw new Failure(
        'corrupt',
        'demo-data-lost',
        `The volume lost synced data: the guest read "${answer}". Report this as a bug`,
      );
  }

  async end(address: string): Promise<void> {
    const { shell } = this;
    await this.inGuest(address, 'umount /data');
    await shell.line('openstack server remove volume web data');
    await shell.line(
      'openstack server image create --name web-snapshot --wait web -f value -c status',
    );
    await shell.line(`openstack floating ip delete ${address}`);
    await shell.line('openstack server delete --wait web');
    await shell.line(
      'openstack server create --image web-snapshot --flavor m1.tiny --network inside --wait again -f value -c status',
    );
    await shell.line('openstack server delete --wait again');
    await shell.line('openstack volume list -f value -c Name -c Status');
  }

  async down(): Promise<void> {
    this.log('\n$ ./pileus down --data data');
    this.log(await this.shell.line(`'${launcher}' down --data '${this.data}'`, { quietly: true }));
  }
}

const secondsSince = (ms: number): string => ((performance.now() - ms) / 1000).toFixed(1);
