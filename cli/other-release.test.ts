import * as fs from 'node:fs';
import { request } from 'node:http';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test, vi } from 'vitest';
import { noObservers, silentLogger } from '#common';
import { systemNet } from '#common/net';
import { withCode } from '#common/testing/failures';
import { version } from '#membership/version';
import { call } from '#server/operator/client';
import { newArguments, releaseHeader } from '#server/operator/release-check';
import { serveControl } from '#server/operator/server';
import { type Answer, folderThatAnswers, line } from './testing/answering-folder.ts';

const done = line({ result: 'done' });

async function folderOfFormat(formatVersion: number, ...answers: Answer[]) {
  const folder = await folderThatAnswers(...answers);
  fs.writeFileSync(folder.path('pileus.json'), JSON.stringify({ formatVersion }));
  return folder;
}

test('a cloud of 0.6 gets no call but that of `down --all`, and one of 0.7 gets all', async () => {
  // The first answer is for the probe of the socket.
  const old = await folderOfFormat(6, done, done);
  await expect(call(old, 'status')).rejects.toThrow(
    withCode('other-version', /runs release 0\.6, .* down --data .* and then .* up --data /),
  );
  expect(await call(old, 'stop-guests', { graceMs: 0 })).toBe('done');
  expect(await call(await folderOfFormat(7, done), 'status')).toBe('done');
});

test('an argument that the previous release would ignore is not sent to it', async () => {
  Object.assign(newArguments, {
    'quota-set': { bucket: '--bucket', ...newArguments['quota-set'] },
  });
  onTestFinished(() => void Reflect.deleteProperty(newArguments['quota-set'] ?? {}, 'bucket'));
  const ofProject = { name: 'shop', limits: { 'object.count': 5 } };
  const ofBucket = { ...ofProject, bucket: 'logs' };
  const old = await folderThatAnswers(line({ result: '0.7.0' }), done);
  await expect(call(old, 'quota-set', ofBucket)).rejects.toThrow(
    withCode('old-controller', '--bucket'),
  );
  expect(await call(old, 'quota-set', ofProject)).toBe('done');
  const current = await folderThatAnswers(line({ result: version }), done);
  expect(await call(current, 'quota-set', ofBucket)).toBe('done');
});

test('a stopped cloud of 0.5 is only not running', async () => {
  const old = await folderOfFormat(5);
  fs.rmSync(old.path('run'), { recursive: true });
  await expect(call(old, 'status')).rejects.toThrow(withCode('not-running'));
});

test('a cloud of a much later release asks for its own program', async () => {
  const folder = await folderThatAnswers((response) =>
    response.setHeader(releaseHeader, '9.0.0').end(),
  );
  await expect(call(folder, 'status')).rejects.toThrow(
    withCode('other-version', 'Use the program of release 9.0.0'),
  );
});

test.each([
  ['9.0.0', 'status', 0],
  ['9.0.0', 'stop-guests', 1],
  [version, 'status', 1],
  [undefined, 'status', 1],
])('from a command of release %s, the cloud runs %s %i times', async (release, name, times) => {
  const socketPath = (await folderThatAnswers()).path('run', 'own.sock');
  const handler = vi.fn(async () => 'done');
  const server = await serveControl(socketPath, handler, {
    log: silentLogger,
    observers: noObservers,
    net: systemNet,
  });
  onTestFinished(() => server.close());
  const headers = release === undefined ? {} : { [releaseHeader]: release };
  const announced = await new Promise((resolve, reject) => {
    request({ socketPath, path: `/${name}`, method: 'POST', headers }, (response) =>
      resolve(text(response).then(() => response.headers[releaseHeader])),
    )
      .on('error', reject)
      .end();
  });
  expect([announced, handler.mock.calls.length]).toEqual([version, times]);
});
