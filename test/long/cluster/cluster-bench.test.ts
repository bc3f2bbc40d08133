/** `pileus bench cluster` at a tiny size, without peers. It verifies its own downloads. */
// @covers bench/cluster quorum/blobs quorum/erasure
// @needs root networks rclone restic fio curl

import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { ClusterRow } from '../../../bench/cluster/cluster-options.ts';
import { launcher, run, scratchFolder } from '../../support/cloud.ts';

test('an upload sends each byte twice with replicas, and less with a code', async () => {
  const folder = scratchFolder('cluster-bench');
  onTestFinished(() => fs.rmSync(folder, { recursive: true, force: true }));
  const json = join(folder, 'result.json');
  const how = ['--stores', 'pileus', '--only', 'large', '--size', '32MiB', '--rounds', '1'];
  const ran = await run(launcher, ['bench', 'cluster', ...how, '--folder', folder, '--json', json]);
  expect(ran.code, ran.stderr).toBe(0);
  const [upload, download]: ClusterRow[] = JSON.parse(fs.readFileSync(json, 'utf8')).rows;
  expect(upload?.stores.Pileus?.bytes_between_nodes).toBeCloseTo(2, 0);
  expect(upload?.stores.floor?.bytes_between_nodes).toBeCloseTo(2, 0);
  expect(upload?.stores['Pileus 3+3']?.bytes_between_nodes).toBeLessThan(1.7);
  expect(download?.stores['Pileus 3+3']?.bytes_between_nodes).toBeGreaterThan(0.3);
}, 180_000);
