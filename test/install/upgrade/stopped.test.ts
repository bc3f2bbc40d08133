/**
 * A cluster of a release before the previous one is upgraded with all machines stopped. On the way,
 * each mixture of the two programs is refused. The tests of a release build on each other.
 */
// @covers membership/maintenance/upgrade
// @needs root git images

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { until } from '#common/testing/until';
import type { NodeListEntry } from '#membership/call-table';
import { portOf } from '#membership/ports';
import type { CloudStatus } from '#membership/status/cloud-status';
import { getMachineByName } from '../../../cli/testbed/test-cluster.ts';
import { ObjectLoad } from '../../cluster/object-load.ts';
import { launcher, run } from '../../support/cloud.ts';
import { isNumbered, previousRelease, refusalOf, releases } from './released.ts';
import { ReleasedCluster } from './released-cluster.ts';

describe.each(releases.slice(0, releases.indexOf(previousRelease)))('from %s', (release) => {
  let cluster: ReleasedCluster;
  const loads: ObjectLoad[] = [];
  const nodes = () => cluster.command<NodeListEntry[]>('node', 'list');
  const problems = async () => (await cluster.command<CloudStatus>('status')).problems.join('\n');
  const logOf = (name: string) =>
    fs.readFileSync(join(cluster.folder, name, 'log', 'pileus.log'), 'utf8');

  async function write(container: string): Promise<void> {
    const load = new ObjectLoad(container, 7, true);
    const ended = new AbortController();
    const running = load.run(await cluster.openContainer(container), 3, ended.signal);
    await until(() => load.acknowledged > 30).finally(() => ended.abort());
    await running;
    loads.push(load);
  }

  /** The arguments of `ip` that start a second API node on the controller's machine. */
  function secondApiNode(program: readonly string[], name: string): string[] {
    const { config, namespace, roles } = getMachineByName(cluster.folder, 'front');
    const first = parse(fs.readFileSync(config, 'utf8'));
    const secrets = join(cluster.folder, 'secrets');
    for (const suffix of ['pem', 'key'])
      fs.copyFileSync(join(secrets, `front.${suffix}`), join(secrets, `${name}.${suffix}`));
    const controller = { host: first.host, port: portOf(first.port, 'hosts') };
    const own = { name, data: `./${name}`, port: first.port + 100, controller };
    const file = join(cluster.folder, `${name}.yaml`);
    fs.writeFileSync(file, stringify({ ...first, ...own }));
    return ['netns', 'exec', namespace, ...program, 'run', ...roles, '--config', file];
  }

  beforeAll(async () => {
    cluster = await ReleasedCluster.start(release);
    await write('before');
  });
  afterAll(() => cluster.remove());

  test('an upgraded storage node exits beside the old controller, which lists it as refused', async () => {
    await cluster.stop('z1n1');
    const { namespace, config } = getMachineByName(cluster.folder, 'z1n1');
    const words = ['netns', 'exec', namespace, launcher, 'run', 'storage', '--config', config];
    const { code, stderr } = await run('ip', words);
    expect(stderr).toMatch(refusalOf(release, 'The controller'));
    expect(code).not.toBe(0);
    expect((await nodes())[0]?.refused).toMatch(
      isNumbered(release) ? refusalOf(release, 'Node z1n1') : 'does not work with this controller',
    );
  });

  test('an upgraded API node exits beside the old controller, before it serves', async () => {
    const { code, stdout, stderr } = await run('ip', secondApiNode([launcher], 'new-api'));
    expect(stderr).toMatch(refusalOf(release, 'The controller'));
    expect([code === 0, stdout.includes('is ready')]).toEqual([false, false]);
  });

  test('a storage node that was left out is refused, and the others store the writes', async () => {
    await cluster.stop('front', 'z2n1', 'z3n1');
    await cluster.start('release', 'z3n1');
    await cluster.start('working tree', 'z1n1', 'z2n1', 'front');
    await until(async () => expect(await problems()).toMatch(refusalOf(release, 'Node z3n1')));
    expect((await nodes())[2]?.refused).toMatch(refusalOf(release, 'Node z3n1'));
    expect(logOf('front')).toMatch(refusalOf(release, 'Node z3n1'));
    await write('meanwhile');
    const { devices } = await cluster.command<CloudStatus>('status');
    expect(devices.slice(0, 2).map(({ state }) => state)).toEqual(['ok', 'ok']);
    // A node of 0.3 or later may go on serving the ring that it has.
    if (releases.indexOf(release) < releases.indexOf('88e80482'))
      expect(devices[2]?.error).toBeDefined();
  });

  test('an API node that was left out is refused, also by the storage nodes', async () => {
    const words = secondApiNode(cluster.program.command, 'old-api');
    const child = spawn('ip', words, { stdio: 'ignore' });
    const ended = once(child, 'exit');
    try {
      await until(async () => expect(await problems()).toMatch(refusalOf(release, 'Node old-api')));
      await until(() => expect(logOf('z1n1')).toContain('stale-ring'));
    } finally {
      child.kill('SIGKILL');
      await ended;
    }
  });

  test('after a start of all machines with the new program, every object is there', async () => {
    await cluster.stop('front', 'z1n1', 'z2n1', 'z3n1');
    await cluster.start('working tree', 'z1n1', 'z2n1', 'z3n1', 'front');
    expect(cluster.runsRelease()).toEqual([false, false, false, false]);
    await until(async () => (await nodes()).every(({ joined }) => joined));
    expect(await problems()).not.toContain('runs release');
    await write('after');
    const session = await cluster.openContainer('after');
    for (const load of loads) expect(await load.check(session)).toEqual([]);
  });
});
