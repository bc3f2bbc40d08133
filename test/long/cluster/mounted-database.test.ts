/**
 * PostgreSQL runs pgbench on a mounted volume of three members. The holder, and then another member
 * with a device, are killed and lose power. At the end the mount and the holder fail together, so
 * that recovery finds only what was stored.
 * `PILEUS_TEST_RATE` is the number of transactions per second.
 */
// @covers block-gateway/nbd block-gateway/volumes/holder common/mounts
// @needs root mounts postgresql xfsprogs
import * as fs from 'node:fs';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { postgresUser, programPath } from '../../cluster/database/postgres-programs.ts';
import { launcher, pileus, run, runOk, TestCloud } from '../../support/cloud.ts';
import { LoopbackMember } from '../../support/loopback-member.ts';

const rate = process.env.PILEUS_TEST_RATE ?? '100';
const faults = [
  { of: 'holder', losesPower: true },
  { of: 'other', losesPower: true },
  { of: 'holder', losesPower: false },
  { of: 'other', losesPower: false },
  { of: 'holder', losesPower: true },
] as const;
const patiently = { timeoutMs: 600_000 };
/** pgbench's transaction, in which each client also numbers its commits. */
const transaction = `\\set n :n + 1
\\set aid random(1, 100000)
\\set delta random(-5000, 5000)
BEGIN;
UPDATE pgbench_accounts SET abalance = abalance + :delta WHERE aid = :aid;
UPDATE pgbench_branches SET bbalance = bbalance + :delta WHERE bid = 1;
INSERT INTO pgbench_history (tid, bid, aid, delta) VALUES (:client_id, :n, :aid, :delta);
END;
`;

let cloud: TestCloud;
let members: LoopbackMember[];
let work: string;
const disk = () => join(work, 'disk');
const data = () => join(disk(), 'data');

beforeAll(async () => {
  const options = ['--only', 'storage', '--replicas', '3'];
  cloud = await TestCloud.start('mounted', 'cloud: { partPower: 4 }', options);
  const first = new LoopbackMember(cloud);
  members = [first, await first.sibling('b'), await first.sibling('c')];
  for (const { folder } of members.slice(1)) {
    fs.mkdirSync(folder.root);
    const quickly = ['-q', '-E', 'assume_storage_prezeroed=1'];
    await runOk('mkfs.ext4', [...quickly, `${folder.root}.img`, '8G']);
    await mountDisk(folder.root);
    fs.rmdirSync(folder.path('lost+found'));
  }
  const { token } = await first.call('member-invite');
  for (const member of members.slice(1))
    await member.join(token, '--name', basename(member.folder.root));
  fs.chmodSync(join(cloud.data, '..'), 0o711);
  work = join(cloud.data, '..', 'work');
  fs.mkdirSync(work);
  fs.chownSync(work, postgresUser().uid, postgresUser().gid);
}, patiently.timeoutMs);

afterAll(async () => {
  await postgres('pg_ctl', '-D', data(), '-m', 'immediate', 'stop');
  await pileus(['volume', 'unmount', disk(), '--force']);
  await Promise.all(members.map((member) => member.kill()));
  for (const { folder } of members.slice(1)) await run('umount', ['--lazy', folder.root]);
  await cloud.remove();
});

const mountDisk = (root: string) => runOk('mount', ['-o', 'loop', `${root}.img`, root]);

/** A killed member loses its shared memory, and whatever it had not synced to its disk. */
async function cutPower(member: LoopbackMember): Promise<void> {
  const { root } = member.folder;
  const memory = member.read('gateway/memory') ?? '';
  expect(memory).toMatch(/^pileus-[0-9a-f]{32}$/);
  await runOk('xfs_io', ['-x', '-c', 'shutdown', root]);
  await runOk('umount', ['--lazy', root]);
  // Another mount namespace may keep the dead file system, which a mount of its image would reuse.
  await runOk('cp', ['--sparse=always', `${root}.img`, `${root}.copy`], patiently);
  fs.renameSync(`${root}.copy`, `${root}.img`);
  fs.rmSync(join('/dev/shm', memory), { recursive: true });
  await mountDisk(root);
}

function postgres(program: string, ...args: string[]) {
  const { uid, gid } = postgresUser();
  const user = [`--reuid=${uid}`, `--regid=${gid}`, '--clear-groups'];
  const options = {
    cwd: work,
    env: { PGHOST: work, PGDATABASE: 'postgres' },
    timeoutMs: 3_600_000,
  };
  return run('setpriv', [...user, programPath(program), ...args], options);
}

async function postgresOk(program: string, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await postgres(program, ...args);
  expect(code, `${program}: ${stdout}${stderr}`).toBe(0);
  return stdout.trim();
}

const query = (sql: string) => postgresOk('psql', '-XAtc', sql);
const commits = async () => Number(await query('SELECT count(*) FROM pgbench_history'));

/** Without a checkpoint, recovery needs every write to the log. */
async function startServer(): Promise<void> {
  const options = `-k ${work} -c listen_addresses= -c checkpoint_timeout=1d -c autovacuum=off`;
  const start = ['-D', data(), '-l', 'log', '-o', options, '-w', '-t', '600', 'start'];
  const { code, stderr } = await postgres('pg_ctl', ...start);
  expect(code, `${stderr}${fs.readFileSync(join(work, 'log'), 'utf8').slice(-2000)}`).toBe(0);
}

async function awaitCommits(): Promise<void> {
  const before = await commits();
  await until(commits, (now) => now >= before + 20, patiently);
}

/** One of the two members that have a disk of their own, which the mount tries first. */
async function victimOf(role: 'holder' | 'other'): Promise<LoopbackMember> {
  const [first, second, third] = members as [LoopbackMember, LoopbackMember, LoopbackMember];
  const { holder } = await until(() => first.call('volume-show', { volume: 'db' }), patiently);
  expect(['b', 'c']).toContain(holder);
  return (holder === 'b') === (role === 'holder') ? second : third;
}

async function survive({ of, losesPower }: (typeof faults)[number]): Promise<void> {
  const member = await victimOf(of);
  await member.kill();
  if (losesPower) await cutPower(member);
  // Another member must take the volume over while this one is down.
  await awaitCommits();
  await runOk(launcher, ['up', '--data', member.folder.root], patiently);
  await awaitCommits();
}

test('pgbench sees no I/O error and loses no commit in kills and power losses', async () => {
  const [first] = members as [LoopbackMember];
  await first.call('volume-create', { name: 'db', size: 2 ** 30, durability: 'replicated' });
  // A taken export gets write-back, as a mount by name does.
  const exported = await first.call('volume-export', { volume: 'db', take: {} });
  const addresses = members.slice(1).map((member) => new URL(member.url('nbd')).host);
  const input = JSON.stringify({ ...exported, addresses });
  const mount = () => runOk(launcher, ['volume', 'mount', '-', disk()], { ...patiently, input });
  await mount();
  fs.writeFileSync(join(work, 'transaction'), transaction);
  await runOk('chown', ['postgres', disk()]);
  await postgresOk('initdb', '-D', data(), '--data-checksums', '--no-sync', '--wal-segsize=4');
  await runOk('sync', ['-f', disk()], patiently);
  await startServer();
  await postgresOk('pgbench', '-i', '-q', '-s', '1');
  const load = ['-n', '-f', 'transaction', '-D', 'n=0', '-c', '4', '-R', rate, '-T', '3600', '-l'];
  const bench = postgres('pgbench', ...load);
  await awaitCommits();
  for (const fault of faults) await survive(fault);

  expect(fs.readFileSync(join(work, 'log'), 'utf8')).not.toMatch(/ERROR|FATAL|PANIC|could not/);
  const [device = '', options] = (await runOk('findmnt', ['-nro', 'SOURCE,OPTIONS', disk()])).split(
    ' ',
  );
  const errors = fs.readFileSync(`/sys/fs/ext4/${basename(device)}/errors_count`, 'utf8');
  expect([options?.slice(0, 2), Number(errors)]).toEqual(['rw', 0]);
  const postmaster = Number.parseInt(fs.readFileSync(join(data(), 'postmaster.pid'), 'utf8'), 10);
  const holder = await victimOf('holder');
  await postgresOk('pg_ctl', '-D', data(), '-m', 'immediate', 'stop');
  await holder.kill();
  await runOk(launcher, ['volume', 'unmount', disk(), '--force'], patiently);
  await cutPower(holder);
  await bench;

  await mount();
  // The removal of its lock file was cut off too, and a zombie counts as the file's owner.
  await until(() => expect(fs.existsSync(`/proc/${postmaster}`)).toBe(false));
  await startServer();
  const stored = new Set(
    (await query("SELECT tid || ' ' || bid FROM pgbench_history")).split('\n'),
  );
  // pgbench logs a line when a commit has been acknowledged.
  const counts = new Map<string, number>();
  const acknowledged = fs
    .globSync('pgbench_log.*', { cwd: work })
    .flatMap((name) => fs.readFileSync(join(work, name), 'utf8').trim().split('\n'))
    .map((line) => {
      const [client = ''] = line.split(' ');
      counts.set(client, (counts.get(client) ?? 0) + 1);
      return `${client} ${counts.get(client)}`;
    });
  const lost = acknowledged.filter((commit) => !stored.has(commit));
  console.log(
    `${acknowledged.length} commits acknowledged, ${stored.size} stored, ${lost.length} lost; ${Number(errors)} file system errors`,
  );
  expect(lost).toEqual([]);
  expect(acknowledged.length).toBeGreaterThan(faults.length * 40);
  const sums = [
    'abalance) FROM pgbench_accounts',
    'bbalance) FROM pgbench_branches',
    'delta) FROM pgbench_history',
  ];
  expect(await query(sums.map((sum) => `SELECT sum(${sum}`).join(' UNION '))).toMatch(/^-?\d+$/);
}, 3_600_000);
