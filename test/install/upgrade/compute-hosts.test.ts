/** A compute host and a controller of different releases join only if the releases are adjacent. */
// @covers compute-hooks/remote
// @needs root git images

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { until } from '#common/testing/until';
import { dataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { freePortBase, launcher, run, runOk, scratchFolder } from '../../support/cloud.ts';
import {
  isNumbered,
  previousRelease,
  refusalOf,
  releasedProgram,
  releases,
  runsRelease,
} from './released.ts';
import { smallCloud } from './released-cluster.ts';

type Hosts = { name: string; joined: boolean }[];

test.each(releases)(
  'a host of %s is refused unless that is the previous release, and so is a controller before 0.3',
  async (release) => {
    const program = await releasedProgram(release);
    const data = scratchFolder('upgrade-host');
    const host = join(data, 'hosts', 'second');
    // The working tree refuses to call a cloud that is more than one release older.
    const listHosts = async () =>
      runsRelease(dataFolder(data))
        ? ((await program.json(['host', 'list', '--data', data])) as Hosts)
        : call(dataFolder(data), 'host-list');
    const isJoined = async () =>
      (await listHosts()).some((one) => one.name === 'second' && one.joined);
    const expectOutcome = async (
      [file = '', ...args]: readonly string[],
      report: () => unknown,
      isAdjacent: boolean,
    ) => {
      const words = [...args, 'run', 'compute', '--config', join(host, 'compute.yaml')];
      const child = spawn(file, words, { stdio: 'ignore' });
      const ended = once(child, 'exit');
      try {
        if (isAdjacent) await until(isJoined);
        else await until(async () => expect(await report()).toMatch(refusalOf(release)));
        expect([await isJoined(), child.exitCode]).toEqual([isAdjacent, null]);
      } finally {
        child.kill();
        await ended;
      }
    };
    fs.writeFileSync(join(data, 'settings.yaml'), smallCloud);
    onTestFinished(async () => {
      await runOk(launcher, ['down', '--data', data]);
      fs.rmSync(data, { recursive: true, force: true });
    });

    await program.up(data, '--port-base', `${await freePortBase()}`);
    expect(await program.run(['host', 'add', 'second', '--data', data])).toMatchObject({ code: 0 });
    const hostLog = () => fs.readFileSync(join(host, 'data', 'log', 'pileus.log'), 'utf8');
    const oldStatus = async () => (await program.run(['status', '--data', data])).stdout;
    // From 0.4 on the controller refuses. The greeting of 0.3 is that of later releases.
    const report = isNumbered(release) ? oldStatus : hostLog;
    const isAccepted = [previousRelease, '88e80482'].includes(release);
    await expectOutcome([launcher], report, isAccepted);
    if (!isAccepted) expect(hostLog()).not.toContain('"joined"');

    await runOk(launcher, ['down', '--data', data]);
    await runOk(launcher, ['up', '--data', data]);
    const status = async () => (await run(launcher, ['status', '--data', data])).stdout;
    await expectOutcome(program.command, status, release === previousRelease);
  },
);
