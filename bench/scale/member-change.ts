/** The effect on clients of joining and rebuilding members. See `help`. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { pollUntil, systemClock } from '#common';
import { dataFolder, findRunningPid } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { parseTarget } from '../target.ts';
import { pileus, stopMembers } from './local-members.ts';
import {
  largeBytes,
  type Period,
  reconnectingVolumeClient,
  SteadyClients,
  StockedContainer,
  volumeClient,
} from './steady-clients.ts';

const help = `node bench/scale/member-change.ts [--mib 128] [--objects 4000] [--seconds 5] [--skip-grow] [--port-base 18000] [--folder DIR] [--keep]

Starts a storage-only cloud of three devices on this machine, and stores --objects of 4 KiB and --mib objects of 1 MiB. Then, while clients of S3, Swift
and NBD work on the first member without rest:

  grow     two members join the single machine
  join     a fourth member joins
  refill   the third member is stopped, and starts with empty disks
  remove   the fourth member is killed and removed, and the others rebuild its replicas

Prints the clients' rate during each change, their rates for --seconds before and after it, and their longest pause. The share compares the rate during
the change with the mean of the two others. All members share this machine's cores and disk with the clients, so whatever a member does is taken from
them. The exit status is 1 if a request fails, a pause exceeds 2 s, or a share is below 70 %. \`grow\` has no share, since one machine does less work for
a request than three. --skip-grow forms the cluster before the data is stored. --keep leaves the members' folders, for their logs.`;

const { values } = parseArgs({
  options: {
    mib: { type: 'string', default: '128' },
    objects: { type: 'string', default: '4000' },
    seconds: { type: 'string', default: '5' },
    'port-base': { type: 'string', default: '18000' },
    folder: { type: 'string', default: tmpdir() },
    'skip-grow': { type: 'boolean', default: false },
    keep: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
});

const pauseSecondsMax = 2;
const shareMin = 0.7;
const changeMsMax = 600_000;
const clientsEach = 4;
const devicesEach = 3;

function numberOf(option: 'mib' | 'objects' | 'seconds' | 'port-base'): number {
  const value = Number(values[option]);
  if (!(value >= 2)) throw new Error(`--${option} must be a number of at least 2`);
  return value;
}

class Members {
  private readonly root: string;
  private token = '';

  constructor(root: string) {
    this.root = root;
  }

  folderOf(member: number): string {
    return join(this.root, `m${member}`);
  }

  /** Returns the path of a file with the output of `up --json`. */
  async startFirst(): Promise<string> {
    const [first, file] = [this.folderOf(1), join(this.root, 'up.json')];
    const printed = await pileus(first, 'up', '--only', 'storage', '--json', ...this.optionsOf(1));
    fs.writeFileSync(file, printed);
    this.token = (await call(dataFolder(first), 'member-invite', { machines: 3 })).token;
    return file;
  }

  async grow(): Promise<void> {
    await Promise.all([this.join(2), this.join(3)]);
    await this.untilHealthy();
  }

  async join(member: number): Promise<void> {
    const options = ['--no-wait', '--name', `m${member}`, ...this.optionsOf(member)];
    await pileus(this.folderOf(member), 'join', this.token, ...options);
    const { name } = await call(dataFolder(this.folderOf(member)), 'join-progress');
    await this.until(`${name} has joined`, async () => {
      const { pending } = await call(dataFolder(this.folderOf(member)), 'join-progress');
      return pending?.what;
    });
  }

  async refill(member: number): Promise<void> {
    await pileus(this.folderOf(member), 'down');
    for (const disk of this.disksOf(member))
      for (const name of await fs.promises.readdir(disk))
        await fs.promises.rename(join(disk, name), `${disk}-lost-${name}`);
    await pileus(this.folderOf(member), 'up');
  }

  async remove(member: number): Promise<void> {
    const [name, first] = [`m${member}`, dataFolder(this.folderOf(1))];
    const pid = findRunningPid(dataFolder(this.folderOf(member)));
    if (pid !== undefined) process.kill(pid, 'SIGKILL');
    await this.until(`${name} is down`, async () => {
      const nodes = await call(first, 'node-list');
      return nodes.some((node) => node.name === name && node.joined) ? 'it answers' : undefined;
    });
    await call(first, 'node-remove', { name, keepSecrets: true });
  }

  untilHealthy(): Promise<void> {
    return this.until('the cluster is healthy', async () => {
      const { healthy, problems, ring } = await call(dataFolder(this.folderOf(1)), 'status');
      if (ring.state === 'running') return `wave ${ring.wave + 1} of ${ring.waves}`;
      return healthy ? undefined : problems.join('; ');
    });
  }

  private async until(goal: string, findObstacle: () => Promise<string | undefined>) {
    let obstacle: string | undefined;
    await pollUntil({ clock: systemClock, everyMs: 1000, limitMs: changeMsMax }, async () => {
      obstacle = await findObstacle();
      return obstacle === undefined;
    });
    if (obstacle !== undefined) throw new Error(`Gave up waiting until ${goal}: ${obstacle}`);
  }

  private disksOf(member: number): string[] {
    return Array.from({ length: devicesEach }, (_, at) => `${this.folderOf(member)}-disk${at + 1}`);
  }

  private optionsOf(member: number): string[] {
    const disks = this.disksOf(member);
    for (const disk of disks) fs.mkdirSync(disk, { recursive: true });
    const portBase = `${numberOf('port-base') + 100 * (member - 1)}`;
    const devices = disks.flatMap((disk) => ['--device', disk]);
    return ['--host', '127.0.0.1', '--port-base', portBase, ...devices];
  }
}

async function startClients(first: string, upFile: string): Promise<SteadyClients[]> {
  const stock = {
    small: numberOf('objects') >> 1,
    large: (numberOf('mib') * 2 ** 19) / largeBytes,
  };
  const containerOf = (dialect: 's3' | 'swift') => {
    const target = parseTarget(upFile, { dialect });
    if (target.kind === 'nbd') throw new Error(`${upFile} names no object store`);
    return StockedContainer.create(target, stock);
  };
  const volumeOf = async (name: string): Promise<string> => {
    const options = ['--name', name, '--size', '64MiB', '--export', '--json'];
    return JSON.parse(await pileus(first, 'volume', 'create', ...options)).nbd;
  };
  const [s3, swift] = [await containerOf('s3'), await containerOf('swift')];
  const [persistent, reconnected] = [await volumeOf('kept'), await volumeOf('reconnected')];
  const clientsOf = (container: StockedContainer) =>
    Array.from({ length: clientsEach }, (_, at) => container.client(0x9e3779b9 * (at + 1)));
  return [
    new SteadyClients('S3', clientsOf(s3)),
    new SteadyClients('Swift', clientsOf(swift)),
    new SteadyClients('NBD', [volumeClient(persistent)]),
    new SteadyClients('NBD, reconnecting', [reconnectingVolumeClient(reconnected)]),
  ];
}

/** Prints a row, and returns whether it meets the goals. */
function report(change: string, [before, during, after]: readonly (Period | undefined)[]): boolean {
  if (before === undefined || during === undefined || after === undefined) return false;
  const share = (2 * during.perSecond) / (before.perSecond + after.perSecond);
  const hasShare = change !== 'grow';
  const failures = [...during.failures, ...after.failures];
  const rates = [before, during, after].map(({ perSecond }) => perSecond.toFixed(0));
  const shown = hasShare ? `${(100 * share).toFixed(0)} %` : '';
  const pause = Math.max(during.pauseSeconds, after.pauseSeconds);
  const cells = [during.name, ...rates, shown, `${pause.toFixed(2)} s`, failures.length];
  console.log(`| | ${cells.join(' | ')} |`);
  for (const failure of failures.slice(0, 3)) console.error(failure);
  return failures.length === 0 && pause <= pauseSecondsMax && (!hasShare || share >= shareMin);
}

async function measure(members: Members, clients: readonly SteadyClients[]): Promise<void> {
  const take = () => clients.map((one) => one.take());
  const undisturbed = () => sleep(1000 * numberOf('seconds')).then(take);
  const changes = {
    ...(!values['skip-grow'] && { grow: () => members.grow() }),
    join: () => members.join(4),
    refill: () => members.refill(3),
    remove: () => members.remove(4),
  };
  console.log('| Change | Clients | Requests/s before | During | After | Share | Pause | Failed |');
  console.log(`|${'---|'.repeat(8)}`);
  let before = await undisturbed();
  for (const [name, change] of Object.entries(changes)) {
    const beganMs = performance.now();
    await change();
    await members.untilHealthy();
    console.log(`| ${name}, ${((performance.now() - beganMs) / 1000).toFixed(0)} s |`);
    const [during, after] = [take(), await undisturbed()];
    const met = during.map((period, at) => report(name, [before[at], period, after[at]]));
    if (met.includes(false)) process.exitCode = 1;
    before = after;
  }
}

async function main(): Promise<void> {
  const root = fs.mkdtempSync(join(values.folder, 'pileus-members-'));
  const members = new Members(root);
  let clients: readonly SteadyClients[] = [];
  const stop = async () => {
    await stopMembers([1, 2, 3, 4].map((member) => members.folderOf(member)));
    if (values.keep) console.error(`The members' folders are in ${root}`);
    else fs.rmSync(root, { recursive: true, force: true });
  };
  for (const signal of ['SIGINT', 'SIGTERM'])
    process.once(signal, () => stop().finally(() => process.exit(130)));
  try {
    const upFile = await members.startFirst();
    if (values['skip-grow']) await members.grow();
    clients = await startClients(members.folderOf(1), upFile);
    await measure(members, clients);
  } finally {
    await Promise.all(clients.map((one) => one.stop()));
    await stop();
  }
}

if (values.help) console.log(help);
else await main();
