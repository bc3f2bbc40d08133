/** Remote write to a real Prometheus. */
// @covers cloud/metering/prometheus
// @needs prometheus

import * as fs from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { noObservers, silentLogger, systemClock } from '#common';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { RemoteWriter } from '../../cloud/metering/prometheus/remote-writer.ts';
import { findTestProgram } from '../../common/testing/programs.ts';
import { freePortBase } from '../support/cloud.ts';
import { daemonFolder, host, startDaemon } from './daemon.ts';

test('remote write loses no sample while Prometheus starts or is frozen, and reports its refusals', async () => {
  const [folder, port] = [daemonFolder(), await freePortBase()];
  fs.writeFileSync(`${folder}/config`, '{}');
  const daemon = await startDaemon(port, [
    findTestProgram('prometheus') ?? '/usr/bin/prometheus',
    `--config.file=${folder}/config`,
    `--storage.tsdb.path=${folder}/data`,
    `--web.listen-address=${host}:${port}`,
    '--web.enable-remote-write-receiver',
  ]);
  const api = `http://${host}:${port}/api/v1`;
  const settings = {
    remoteWriteUrl: `${api}/write`,
    remoteWriteToken: '',
    remoteWriteWaitingMax: 100,
  };
  const writer = new RemoteWriter({
    settings,
    clock: systemClock,
    log: silentLogger,
    observers: noObservers,
  });
  const job = writer.start();
  onTestFinished(() => job.stop());
  const measure = (value: number, timeUs = systemClock.nowUs()) =>
    writer.take(
      'a',
      {
        type: 'instance',
        id: 'a',
        projectId: 'p',
        meters: [{ name: 'cpu.util', unit: '%', value }],
      },
      timeUs,
    );
  const sum = async () => (await fetch(`${api}/query?query=sum_over_time(cpu_util[1h])`)).text();
  measure(1);
  await until(async () => expect(await sum()).toContain('"1"]'));
  daemon.freeze();
  measure(0.5);
  measure(1.5, systemClock.nowUs() + 1_000);
  await until(() => expect(writer.lastError?.message).toMatch(/timeout/i));
  measure(4);
  daemon.thaw();
  await until(async () => expect(await sum()).toContain('"7"]'));
  measure(8, 1_000_000);
  await until(() => expect(writer.lastError?.message).toMatch(/400.*out of bounds/));
});
