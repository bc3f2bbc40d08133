/** Runs `pileus demo` to its end. */
// @covers cli/demo
// @needs root guest networks demo python3-gnocchiclient python3-heatclient

import { dirname } from 'node:path';
import { expect, test } from 'vitest';
import { preloadedClient } from '../../../common/testing/python-programs.ts';
import { pileus } from '../../support/cloud.ts';

test('pileus demo: network, server, ssh, volume, kill -9, image, end', async () => {
  // The tour runs `openstack` from PATH about twenty times.
  const PATH = `${dirname(await preloadedClient('openstack'))}:${process.env.PATH}`;
  const ran = await pileus(['demo'], { env: { PATH }, timeoutMs: 600_000 });
  expect(ran.stdout + ran.stderr).toContain('what the guest had synced was there after the kill');
  expect(ran.stdout).toMatch(/from `server create` to the ssh prompt: [\d.]+ s/);
  expect(ran.code).toBe(0);
}, 620_000);
