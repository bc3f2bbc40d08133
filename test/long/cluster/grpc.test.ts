/** A cluster whose nodes speak only gRPC, and a client generated from `device.proto` in Python. */
// @covers wire
// @needs python3-venv

import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { stringify } from 'yaml';
import { installPythonPackages } from '#common/testing/program-cache';
import { readNodeConfig } from '#server/start/node-config';
import { root, runOk } from '../../support/cloud.ts';
import { S3Client } from '../../support/s3-client.ts';
import { SplitCloud } from '../../support/split-cloud.ts';

const settings = { wire: { transport: 'grpc' } };

let cloud: SplitCloud;
beforeAll(async () => {
  cloud = await SplitCloud.start('grpc', 3, (folder) => {
    for (const file of fs.globSync(join(folder, '*.yaml')))
      fs.appendFileSync(file, stringify({ settings }));
  });
});
afterAll(() => cloud.remove());

test('a generated client checks health, uses reflection, and stores and reads a blob', async () => {
  const pip = ['tools', 'health-checking', 'reflection'].map((name) => `grpcio-${name}==1.76.0`);
  const python = join(await installPythonPackages(pip), 'bin/python');
  const proto = join(root, 'wire/proto');
  const options = { cwd: cloud.folder, env: { PYTHONPATH: cloud.folder } };
  const outputs = ['--python_out=.', '--grpc_python_out=.'];
  await runOk(
    python,
    ['-m', 'grpc_tools.protoc', '-I', proto, ...outputs, 'device.proto'],
    options,
  );
  const { host, port } = readNodeConfig(join(cloud.folder, 'storage-1.yaml'));
  const files = [
    'front/ring/map.json',
    'secrets/authority.pem',
    'secrets/front.pem',
    'secrets/front.key',
  ];
  const printed = await runOk(
    python,
    [join(proto, 'example_client.py'), `${host}:${port}`, ...files],
    options,
  );
  expect(JSON.parse(printed)).toEqual({
    health: 'SERVING',
    services: ['grpc.health.v1.Health', 'pileus.storage.v1.Device'],
    methods: ['Exchange(Batch)'],
    read_back: true,
  });
});

test('objects of every size are stored, read and listed, also with a node killed', async () => {
  const s3 = new S3Client(cloud.info.endpoints.s3, cloud.info.s3);
  expect((await s3.send({ method: 'PUT', path: '/over-grpc' })).status).toBe(200);
  for (const round of ['whole', 'degraded']) {
    if (round === 'degraded') await cloud.killNine('storage-2');
    for (const size of [100, 300_000, 5_000_000]) {
      const [path, body] = [`/over-grpc/${round}-${size}`, randomBytes(size)];
      expect((await s3.send({ method: 'PUT', path, body })).status).toBe(200);
      expect((await s3.send({ method: 'GET', path })).body.equals(body)).toBe(true);
    }
  }
  const listing = await s3.send({ method: 'GET', path: '/over-grpc' });
  expect(listing.body.toString().match(/<Key>/g)).toHaveLength(6);
  s3.close();
});
