/** Setting versioning fences other API nodes even without a change, since it may be a retry. */

import { afterAll, beforeAll, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { type S3TestServer, startS3TestServer } from './testing/s3-test-server.ts';
import { send } from './testing/signed-client.ts';

let world: S3TestServer;
beforeAll(async () => {
  world = await startS3TestServer();
});
afterAll(() => world.close());

type SetVersioning = (bucket: string, isOn: boolean) => Promise<{ readonly status: number }>;

const s3: SetVersioning = (bucket, isOn) => {
  const status = isOn ? 'Enabled' : 'Suspended';
  const body = `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`;
  return send(world, { method: 'PUT', path: `/${bucket}?versioning`, body });
};

const swift =
  (method: string): SetVersioning =>
  (bucket, isOn) => {
    const headers = { 'X-Auth-Token': 'token-blue', 'X-Versions-Enabled': String(isOn) };
    return fetch(`${world.swift}/AUTH_blue/${bucket}`, { method, headers });
  };

test.each([
  ['s3-put', s3, 200],
  ['swift-post', swift('POST'), 204],
  ['swift-put', swift('PUT'), 202],
])('%s raises the fence each time', async (bucket, set, status) => {
  expect((await send(world, { method: 'PUT', path: `/${bucket}` })).status).toBe(200);
  const epochs: number[] = [];
  world.objects.invalidations.sendWith(async ({ container }) => {
    if (container !== undefined) epochs.push(container.fenceEpoch);
    return true;
  });
  for (const isOn of [true, true, false, false]) {
    const before = epochs.at(-1) ?? 0;
    expect((await set(bucket, isOn)).status).toBe(status);
    expect(epochs.at(-1)).toBeGreaterThan(before);
  }
});
