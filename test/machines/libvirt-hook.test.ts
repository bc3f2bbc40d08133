/**
 * A guest of real libvirt commits to SQLite on two volumes, while it moves between two hosts with
 * the hook: it is killed, migrated, failed over and brought back. The tests run in order.
 */
// @covers cli/commands/volume/libvirt common/mounts common/volume-client block-gateway/nbd
// @needs root namespaces procps nftables servers guest sqlite3 libvirt libvirt-daemon libvirt-daemon-driver-qemu
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, expect, test, vi } from 'vitest';
import { until } from '#common/testing/until';
import { markIn } from '../../cli/commands/volume/libvirt/host-mark.ts';
import { Libvirtd } from '../long/hypervisors/libvirtd.ts';
import { launcher } from '../support/cloud.ts';
import type { TestMachine } from '../support/machines/test-machine.ts';
import { TestMachines } from '../support/machines/test-machines.ts';
import { say } from './failover/cluster-state.ts';
import { makeBootFiles, makeLedgerDisk, readLedger } from './guests/libvirt-ledgers.ts';

const patiently = { timeoutMs: 600_000 };
vi.setConfig({ testTimeout: 900_000, hookTimeout: 900_000 });

const ledgers = ['system', 'data'];
/** Each boot first prints what it finds. */
const job = `mount -t tmpfs run /run; mkdir /run/agent
until port=$(ls /dev/vport*p1 2>/dev/null); do sleep 1; done
qemu-ga -m virtio-serial -p $port -t /run/agent -f /run/agent/pid -d
ledger system; ledger data /dev/vdb`;

let machines: TestMachines;
let a: Host;
let b: Host;
let failedStep: string | undefined;
/** By ledger, the last commit that any guest has reported. */
const acknowledged = new Map<string, number>();

class Host {
  readonly machine: TestMachine;
  readonly libvirt: Libvirtd;

  constructor(machine: TestMachine) {
    this.machine = machine;
    this.libvirt = new Libvirtd(machine);
  }

  private get consoleFile(): string {
    return join(this.libvirt.folder, 'var/log/libvirt/console');
  }

  sh(script: string): Promise<string> {
    const environment = `. ${machines.folder}/openrc; pileus() { ${launcher} "$@"; }`;
    return this.libvirt.sh(`${environment}\n${script}`);
  }

  commits(ledger: string): number[] {
    const text = fs.existsSync(this.consoleFile) ? fs.readFileSync(this.consoleFile, 'utf8') : '';
    if (/ failed/.test(text)) throw new Error(`The guest failed: ${text.slice(-2_000)}`);
    return [...text.matchAll(new RegExp(`${ledger} committed (\\d+)\\.`, 'g'))].map(([, n]) =>
      Number(n),
    );
  }

  noteCommits(): void {
    for (const ledger of ledgers)
      acknowledged.set(ledger, Math.max(acknowledged.get(ledger) ?? 0, ...this.commits(ledger)));
  }

  /** The guest's first commit here follows all that were acknowledged anywhere. */
  async arrive(act: () => Promise<unknown>, from: Host = this): Promise<void> {
    if (from === this) this.noteCommits();
    fs.rmSync(this.consoleFile, { force: true });
    await act();
    if (from !== this) from.noteCommits();
    await this.awaitCommits();
    for (const ledger of ledgers)
      expect(this.commits(ledger)[0], ledger).toBeGreaterThan(acknowledged.get(ledger) ?? 0);
  }

  start(from?: Host): Promise<void> {
    return this.arrive(() => this.libvirt.virsh('start', 'db'), from);
  }

  async awaitCommits(): Promise<void> {
    for (const ledger of ledgers) {
      const before = this.commits(ledger).length;
      await until(() => this.commits(ledger).length >= before + 5, Boolean, patiently);
    }
  }

  migrateTo(other: Host): Promise<void> {
    const ways = [other.libvirt.uri, `tcp://${other.machine.address}`];
    return other.arrive(
      () => this.libvirt.virsh('migrate', '--live', '--persistent', 'db', ...ways),
      this,
    );
  }
}

async function holdersOf(volume: string): Promise<{ host: string; connected: boolean }[]> {
  const show = ['volume', 'show', `kvm:${volume}`, '--json'];
  return JSON.parse(await machines.get('m1').pileus(show)).holders ?? [];
}

async function expectHolders(...hosts: Host[]): Promise<void> {
  for (const volume of ledgers)
    expect((await holdersOf(volume)).map(({ host }) => host)).toEqual(
      hosts.map(({ machine }) => machine.name),
    );
}

beforeAll(async () => {
  machines = await TestMachines.start('hook', { count: 3, disks: 1 });
  fs.chmodSync(machines.folder, 0o711);
  const m1 = machines.get('m1');
  m1.writeSettings({ cloud: { partPower: 4 }, proxy: { httpWorkers: 0, httpWorkersMin: 0 } });
  await m1.pileus(['up', '--host', m1.address, '--only', 'storage']);
  await m1.pileus([
    'user',
    'create',
    'kvm',
    '--project',
    'kvm',
    '--openrc',
    join(machines.folder, 'openrc'),
  ]);
  [a, b] = [new Host(machines.get('m2')), new Host(machines.get('m3'))];
  await Promise.all([a.libvirt.start(), b.libvirt.start()]);
});
beforeEach(() => expect(failedStep, 'an earlier step has failed').toBeUndefined());
afterEach(({ task }) => {
  if (task.result?.state !== 'fail' || failedStep !== undefined) return;
  failedStep = task.name;
  say(`logs are in ${machines.keepLogs()}`);
});
afterAll(async () => {
  await machines?.remove();
  for (const host of [a, b])
    if (host) fs.rmSync(host.libvirt.folder, { recursive: true, force: true });
});

test("a guest's disk files move to volumes", async () => {
  const { folder } = machines;
  const { os, rootDisk } = await makeBootFiles(folder, job);
  const disk = (file: string, dev: string) =>
    `<disk type='file'><source file='${file}'/><target dev='${dev}' bus='virtio'/></disk>`;
  fs.writeFileSync(
    join(folder, 'db.xml'),
    `<domain type='qemu'><name>db</name><memory unit='MiB'>192</memory>${os}
      <features><acpi/></features><devices>${disk(rootDisk, 'vda')}
      <serial type='file'><source path='/var/log/libvirt/console'/></serial>
      <channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel>
    </devices></domain>`,
  );
  await b.sh('pileus volume hook install');
  await a.sh(`pileus volume hook install; pileus volume hook install; virsh define ${folder}/db.xml
    pileus volume create system --from ${rootDisk}; pileus volume plug system db --replace vda
    pileus volume create data --from ${makeLedgerDisk(folder)}; pileus volume plug data db`);
  fs.rmSync(rootDisk);
  await expect(a.sh('pileus volume delete data')).rejects.toThrow(/data|in-use|attach|export/);
  await a.start();
  expect(markIn(await a.libvirt.virsh('dumpxml', 'db'))).toMatch(/^libvirt-m2-/);
  await expectHolders(a);
});

test('a killed guest starts again', async () => {
  await a.sh('kill -9 $(cat /run/libvirt/qemu/db.pid)');
  await until(
    () => a.libvirt.virsh('domstate', 'db'),
    (state) => state.includes('shut off'),
    patiently,
  );
  await a.start();
});

test('its disks get a snapshot while it is frozen, and it is thawed even after a failure', async () => {
  a.noteCommits();
  const taken = JSON.parse(await a.sh('pileus volume snapshot --freeze db --name frozen --json'));
  expect(taken).toMatchObject([{ state: 'available' }, { state: 'available' }]);
  const { uri } = JSON.parse(await a.sh('pileus volume export data --snapshot frozen --json'));
  // A file system that was frozen has no journal to replay.
  expect(
    await a.sh(`qemu-img dd if=${uri} of=head bs=1M count=1; dumpe2fs -fh head || true`),
  ).toMatch(/^Filesystem features:(?!.*needs_recovery)/m);
  await a.awaitCommits();
  await machines.get('m1').pileus(['quota', 'set', 'kvm', '--volume-bytes', '5GiB']);
  await expect(a.sh('pileus volume snapshot --freeze db')).rejects.toThrow(/quota/);
  await a.awaitCommits();
});

test('a volume is plugged into the running guest, and unplugged', async () => {
  await a.sh('pileus volume create extra --size 1GiB; pileus volume plug extra db');
  expect(await holdersOf('extra')).toMatchObject([{ host: 'm2', connected: true }]);
  await until(() => a.sh('pileus volume unplug extra db'), Boolean, patiently);
  await a.sh('pileus volume delete extra');
});

test('it migrates there and back, and cannot be started twice', async () => {
  await a.migrateTo(b);
  expect(markIn(await b.libvirt.virsh('dumpxml', 'db'))).toMatch(/^libvirt-m3-/);
  await expectHolders(b);
  await expect(a.libvirt.virsh('start', 'db')).rejects.toThrow(
    /m3 .*pileus volume take \S+ --force/,
  );
  await b.libvirt.virsh('migrate', '--offline', '--persistent', 'db', a.libvirt.uri);
  await expect(a.libvirt.virsh('start', 'db')).rejects.toThrow('Another host has the volumes');
  await expectHolders(b);
  await b.awaitCommits();
  await b.migrateTo(a);
  await expectHolders(a);
});

test('it continues through a restart of the cloud', async () => {
  await machines.get('m1').pileus(['down']);
  await machines.get('m1').pileus(['up']);
  await a.awaitCommits();
});

test('a host that lost power starts it again at once', async () => {
  await a.machine.powerOff();
  fs.rmSync(join(a.libvirt.folder, 'run'), { recursive: true });
  await a.machine.powerOn();
  await a.libvirt.start();
  await a.start();
});

test('it is taken from a host that is cut off, which writes no more when it returns', async () => {
  await a.machine.cut();
  await b.sh('pileus volume take system data --force');
  await b.start(a);
  await a.machine.heal();
  await until(
    () => a.libvirt.virsh('domstate', 'db', '--reason'),
    (state) => state.includes('I/O error'),
    patiently,
  );
  for (const ledger of ledgers) expect(a.commits(ledger).at(-1)).toBe(acknowledged.get(ledger));
  await b.libvirt.virsh('destroy', 'db');
  b.noteCommits();
  await expect(a.migrateTo(b)).rejects.toThrow('is not held by libvirt-m2');
  await b.start();
  await a.libvirt.virsh('destroy', 'db');
  await expectHolders(b);
  await b.awaitCommits();
});

test('it fails over from a host that lost power, with no command', async () => {
  await b.machine.powerOff();
  const startedMs = performance.now();
  const isIdle = async () =>
    (await Promise.all(ledgers.map(holdersOf))).flat().every((one) => !one.connected);
  await until(isIdle, Boolean, { timeoutMs: 90_000 });
  say(
    `the gateway noticed the dead host after ${Math.round((performance.now() - startedMs) / 1000)} s`,
  );
  await a.start(b);
  await a.libvirt.virsh('destroy', 'db');
  a.noteCommits();
  await expectHolders();
  const { uri } = JSON.parse(await a.sh('pileus volume export data --read-only --json'));
  const [integrity, count, last] = await readLedger(uri, machines.folder);
  expect([integrity, count]).toEqual(['ok', last]);
  expect(Number(last)).toBeGreaterThanOrEqual(acknowledged.get('data') ?? Infinity);
  expect(await a.sh('pileus volume hook uninstall; ls /run/pileus-libvirt')).toMatch(
    /^Removed.*\n$/,
  );
});
