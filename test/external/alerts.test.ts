/** A real Prometheus scrapes real clouds, and evaluates the shipped rules without their delays. */
// @covers tools/monitoring server/data-plane/overview membership/status/problem-kinds.ts
// @needs root prometheus faketime

import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { FakeClock } from '../../cli/testbed/fake-clock.ts';
import { findTestProgram } from '../../common/testing/programs.ts';
import { freePortBase, runOk, scratchFolder, TestCloud } from '../support/cloud.ts';
import { startStorage } from '../support/light-clouds.ts';
import { LoopbackMember } from '../support/loopback-member.ts';
import { readPanelQueries, readRules } from '../support/monitoring-files.ts';
import { VolumeApi } from '../support/volume-api.ts';
import { daemonFolder, host, startDaemon } from './daemon.ts';

const timeout = 600_000;
const patience = { timeoutMs: 180_000 };
const mib = 1024 * 1024;

/** On a file system of its own, so that the machine's free space raises no alert. */
async function startCloud(sizeMib: number): Promise<TestCloud> {
  const disk = scratchFolder('alerts');
  await runOk('mount', ['-t', 'tmpfs', '-o', `size=${sizeMib}m`, 'none', disk]);
  onTestFinished(async () => {
    await runOk('umount', ['--lazy', disk]);
    fs.rmdirSync(disk);
  });
  const settings = 'cloud: {partPower: 4}\nstorage: {reserveBytes: 64MiB}';
  const cloud = await TestCloud.start('cloud', settings, ['--only', 'storage'], disk);
  onTestFinished(() => cloud.remove());
  return cloud;
}

async function startPrometheus(...members: [LoopbackMember, ...LoopbackMember[]]) {
  const [folder, port] = [daemonFolder(), await freePortBase()];
  const rules = readRules().map((rule) => ({ ...rule, for: '0s' }));
  fs.writeFileSync(`${folder}/rules`, JSON.stringify({ groups: [{ name: 'all', rules }] }));
  const targets = members.map((member) => new URL(member.url('admin')).host);
  const authorization = { credentials_file: join(members[0].folder.root, 'secrets/metrics-token') };
  const config = {
    global: { scrape_interval: '5s', evaluation_interval: '2s' },
    rule_files: ['rules'],
    scrape_configs: [{ job_name: 'cloud', authorization, static_configs: [{ targets }] }],
  };
  fs.writeFileSync(`${folder}/config`, JSON.stringify(config));
  await startDaemon(port, [
    findTestProgram('prometheus') ?? '/usr/bin/prometheus',
    `--config.file=${folder}/config`,
    `--storage.tsdb.path=${folder}/data`,
    `--web.listen-address=${host}:${port}`,
  ]);
  const ask = async (path: string) => {
    const text = await (await fetch(`http://${host}:${port}/api/v1/${path}`)).text();
    expect(text).toContain('"status":"success"');
    return JSON.parse(text).data;
  };
  const query = async (expr: string): Promise<unknown[]> =>
    (await ask(`query?query=${encodeURIComponent(expr)}`)).result;
  /** Waits until exactly these fire, in an evaluation of every rule after `premise` holds. */
  const fires = async (expected: Record<string, string>, premise = 'vector(1)') => {
    await until(async () => expect(await query(premise)).not.toEqual([]), patience);
    const sinceMs = Date.now();
    await until(async () => {
      const [group] = (await ask('rules')).groups;
      const evaluated: EvaluatedRule[] = group.rules;
      expect(Date.parse(group.lastEvaluation)).toBeGreaterThan(sinceMs);
      expect(evaluated.filter(({ health }) => health !== 'ok')).toEqual([]);
      const firing = evaluated.flatMap(({ name, alerts }) =>
        alerts.map(({ annotations }) => [name, annotations.summary]),
      );
      const wanted = Object.entries(expected).map(([name, summary]) => [
        name,
        expect.stringMatching(summary),
      ]);
      expect(firing).toEqual(wanted);
    }, patience);
  };
  return { query, fires };
}

interface EvaluatedRule {
  readonly name: string;
  readonly health: string;
  readonly alerts: readonly { readonly annotations: { readonly summary: string } }[];
}

test('a healthy cluster raises no alert, and a dead member is named', { timeout }, async () => {
  const a = new LoopbackMember(await startCloud(2048));
  const [b, c] = [await a.sibling('b'), await a.sibling('c')];
  onTestFinished(async () => void (await Promise.all([b.kill(), c.kill()])));
  const { token } = await a.call('member-invite');
  await b.join(token, '--name', 'second');
  await c.join(token, '--name', 'third');
  const { query, fires } = await startPrometheus(a, b, c);
  await fires({}, 'sum(pileus_healthy) == 3');
  for (const { expr } of readPanelQueries()) await query(expr);
  const unjoined = [
    'pileus_device_free_bytes unless on (instance, device) pileus_disk_info',
    '{__name__=~"pileus_.*", node!=""} unless on (node) pileus_node_up',
    '{__name__=~"pileus_.*", device!=""} unless on (device) pileus_disk_info',
  ];
  for (const expr of unjoined) expect(await query(expr), expr).toEqual([]);

  await c.kill();
  await fires({
    PileusMachineDown: '^Machine third is down$',
    PileusScrapeFailing: new URL(c.url('admin')).host,
  });
});

test('a filling disk, a missed snapshot and an old backup are named', { timeout }, async () => {
  const [cloud, target] = [await startCloud(600), await startStorage('alerts-target')];
  onTestFinished(() => target.remove());
  const machine = new LoopbackMember(cloud);
  await target.pileus(['bucket', 'create', 'offsite']);
  const protect = ['backup', 'protect', 's3://offsite/cloud', '--every', '1h', '--wait'];
  await cloud.pileus(protect, {
    env: { ...target.s3Env(), AWS_ENDPOINT_URL: new LoopbackMember(target).url('s3') },
    input: 'a passphrase of some length\n',
  });
  // Unlike the operator's volumes, those of the API count against the quota.
  const api = await VolumeApi.open(cloud);
  await api.ok('POST', '/volumes', { volume: { name: 'ledger', size: 1 } });
  const { id } = await until(async () => {
    const { volumes } = await api.ok('GET', '/volumes?status=available');
    expect(volumes).toHaveLength(1);
    return volumes[0];
  });
  await api.ok('PUT', `/volumes/${id}/snapshot-schedule`, { schedule: { keep: 'hourly=2' } });
  const { query, fires } = await startPrometheus(machine);
  await fires({}, 'pileus_healthy == 1 and on () pileus_backup_timestamp_seconds > 0');
  expect(await query('{node!=""} unless on (node) pileus_node_up')).toEqual([]);

  const filler = join(cloud.data, '..', 'filler');
  const { bavail, bsize } = fs.statfsSync(cloud.data);
  fs.writeFileSync(filler, Buffer.alloc(bavail * bsize - 80 * mib));
  await fires({ PileusDiskFilling: 'The fullest is that of d1 d2 d3 d4 on controller' });
  fs.rmSync(filler);

  await until(async () => expect((await api.ok('GET', '/snapshots')).snapshots).toHaveLength(1));
  // Only the default can be set below the usage of a project.
  await api.ok('PUT', '/os-quota-class-sets/default', { quota_class_set: { gigabytes: 0 } });
  await Promise.all([cloud.down(), target.down()]);
  const clock = new FakeClock(join(cloud.data, '..', 'clock'));
  clock.set(3 * 3_600);
  await cloud.pileus(['up'], { env: clock.environment() });
  await machine.pileus('clock', 'confirm');
  await fires({
    PileusSnapshotMissed: 'volume ledger',
    PileusBackupOverdue: 'offsite/cloud is overdue',
    PileusBackupProblem: 'has failed or is damaged: s3://offsite/cloud',
  });
});
