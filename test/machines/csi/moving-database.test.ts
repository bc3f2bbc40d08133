/**
 * PostgreSQL runs pgbench on a published volume, with three members and two nodes. A member loses
 * power, the driver is killed, and then the node is cut off and the volume published on the other.
 */
// @covers csi common/mounts
// @needs root csi namespaces procps address nftables postgresql
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { dataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { programPath } from '../../cluster/database/postgres-programs.ts';
import { CsiDriver } from '../../support/csi-driver.ts';
import type { TestMachine } from '../../support/machines/test-machine.ts';
import { TestMachines } from '../../support/machines/test-machines.ts';
import { say, untilHealthy } from '../failover/cluster-state.ts';

const patiently = { timeoutMs: 900_000 };
/** pgbench logs a line for each commit that was acknowledged. */
const transaction = `\\set n :n + 1
\\set aid random(1, 100000)
BEGIN;
UPDATE pgbench_accounts SET abalance = abalance + 1 WHERE aid = :aid;
INSERT INTO pgbench_history (tid, bid, aid, delta) VALUES (:client_id, :n, :aid, 1);
END;
`;

let machines: TestMachines;
let members: TestMachine[];
let first: Node;
let second: Node;
let volumeId: string;

class Node {
  readonly machine: TestMachine;
  readonly driver: CsiDriver;
  readonly work: string;

  constructor(machine: TestMachine, openrc: string) {
    const prefix = ['nsenter', ...machine.enter];
    this.machine = machine;
    this.work = join(machines.folder, `${machine.name}-node`);
    const options = ['--node'];
    this.driver = new CsiDriver({ folder: this.work, openrc, options, prefix, repeats: true });
    fs.chmodSync(this.work, 0o777);
  }

  get disk(): string {
    return this.driver.pathsOf(volumeId).targetPath;
  }

  /** `command` begins with one of PostgreSQL's programs. */
  postgres(command: string): Promise<string> {
    const variables = `PGHOST=${this.work} PGDATA=${this.disk}/data PGDATABASE=postgres`;
    const user = 'setpriv --reuid=postgres --regid=postgres --clear-groups';
    const script = `cd ${this.work}; ${variables} ${user} ${programPath('')}/${command}`;
    return this.machine.sh(script, patiently);
  }

  async query(sql: string): Promise<string> {
    return (await this.postgres(`psql -XAtc "${sql}"`)).trim();
  }

  /** Without a checkpoint, recovery needs every write to the log. */
  async startServer(): Promise<void> {
    const options = `-k ${this.work} -c listen_addresses= -c checkpoint_timeout=1d -c autovacuum=off`;
    await this.postgres(`pg_ctl -l server.log -o '${options}' -w -t 600 start`);
  }

  async awaitCommits(): Promise<void> {
    const commits = async () => Number(await this.query('SELECT count(*) FROM pgbench_history'));
    const before = await commits();
    await until(commits, (now) => now >= before + 50, patiently);
  }
}

beforeAll(async () => {
  machines = await TestMachines.start('csi', { count: 5, disks: 1 });
  fs.chmodSync(machines.folder, 0o711);
  members = machines.all.slice(0, 3);
  const m1 = machines.get('m1');
  m1.writeSettings({ cloud: { partPower: 4 }, proxy: { httpWorkers: 0, httpWorkersMin: 0 } });
  const up = await m1.pileus([
    'up',
    '--host',
    m1.address,
    ...m1.deviceOptions,
    '--only',
    'storage',
  ]);
  for (const member of members.slice(1)) await machines.join(member, up);
  await m1.pileus(['address', 'set', machines.sharedAddress]);
  await untilHealthy(members);
  const openrc = join(machines.folder, 'openrc');
  await m1.pileus(['user', 'create', 'k8s', '--project', 'k8s', '--openrc', openrc]);
  first = new Node(machines.get('m4'), openrc);
  second = new Node(machines.get('m5'), openrc);
  await Promise.all([first.driver.start(), second.driver.start()]);
}, patiently.timeoutMs);
afterEach(({ task }) => {
  if (task.result?.state === 'fail') say(`logs are in ${machines.keepLogs()}`);
});
afterAll(() => machines?.remove());

test('no commit is lost, and the first node writes no more', { timeout: 1_800_000 }, async () => {
  volumeId = await first.driver.createVolume('database');
  await first.driver.publish(volumeId);
  await first.driver.mount(volumeId);
  await first.machine.sh(`chown postgres ${first.disk}`);
  await first.postgres('initdb --data-checksums --no-sync --wal-segsize=4');
  await first.machine.sh(`echo early >${first.disk}/mark; sync -f ${first.disk}`, patiently);
  await first.startServer();
  await first.postgres('pgbench -i -q -s 1');
  fs.writeFileSync(join(first.work, 'transaction'), transaction);
  const load = 'pgbench -n -f transaction -D n=0 -c 4 -R 50 -T 3600 -l 2>&1 || true';
  const bench = first.postgres(load);
  await first.awaitCommits();

  const { holder } = await call(dataFolder(machines.get('m1').data), 'volume-show', {
    volume: volumeId,
  });
  say(`powering off the holder, ${holder}`);
  await machines.get(String(holder)).powerOff();
  await first.awaitCommits();
  say('killing the driver');
  await first.driver.kill();
  await first.awaitCommits();
  await first.driver.start();
  await first.driver.mount(volumeId);
  await first.awaitCommits();
  expect(fs.readFileSync(join(first.work, 'server.log'), 'utf8')).not.toMatch(/ERROR|FATAL|PANIC/);

  say('cutting off the node');
  await first.machine.cut();
  const overwrite = `echo stale | dd of=${first.disk}/mark conv=notrunc,fsync`;
  const late = first.machine.run(['sh', '-c', overwrite], patiently);
  await second.driver.publish(volumeId);
  await second.driver.mount(volumeId);
  // The machines share their process IDs.
  await second.machine.sh(`rm ${second.disk}/data/postmaster.pid`);
  await second.startServer();
  await second.query('CREATE TABLE moved AS SELECT 1');

  say('reconnecting the node');
  await first.machine.heal();
  expect((await late).stderr).toMatch(/Input.output error|Read-only file system/);
  expect(await bench).toContain('aborted');
  await first.machine.kill();
  await first.driver.start();
  await first.driver.unmount(volumeId);

  // What is read next comes from the cloud, and not from a cache.
  await second.postgres('pg_ctl -m fast -w -t 600 stop');
  await second.driver.unmount(volumeId);
  await second.driver.mount(volumeId);
  await second.postgres('pg_checksums');
  await second.startServer();
  expect(await second.machine.sh(`cat ${second.disk}/mark`)).toBe('early\n');
  const stored = new Set((await second.query('SELECT tid, bid FROM pgbench_history')).split('\n'));
  const acknowledged = fs
    .globSync(join(first.work, 'pgbench_log.*'))
    .flatMap((file) => fs.readFileSync(file, 'utf8').trim().split('\n'));
  const lost = [...Map.groupBy(acknowledged, (line) => line.split(' ')[0])]
    .flatMap(([client, lines]) => lines.map((_, at) => `${client}|${at + 1}`))
    .filter((commit) => !stored.has(commit));
  say(`${acknowledged.length} commits acknowledged, ${stored.size} stored, ${lost.length} lost`);
  expect(lost).toEqual([]);
  expect(acknowledged.length).toBeGreaterThan(190);
  const balance = 'SELECT sum(abalance) FROM pgbench_accounts, moved';
  expect(Number(await second.query(balance))).toBe(stored.size);
  await second.postgres('pg_ctl -m fast -w -t 600 stop');
  await second.driver.unmount(volumeId);
});
