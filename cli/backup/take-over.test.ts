import { once } from 'node:events';
import * as fs from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { seededRandom, systemClock } from '#common';
import { withCode } from '#common/testing/failures';
import { dataFolder } from '#membership/folder/data-folder';
import { outgoingGateOf } from '#membership/folder/restored-copy';
import { targetOpener } from '#server/interfaces/backup-target';
import { markAsCopy, newestBackupId, refuseLiveOriginal, takeOver } from './take-over.ts';

const ids = ['00000001-aaaaaaaa'];
const changes: string[] = [];
const server = createServer((request, response) => {
  const prefix = new URL(request.url ?? '', 'http://target').searchParams.get('prefix');
  if (!/GET|HEAD/.test(request.method ?? '')) changes.push(`${request.method} ${request.url}`);
  const entries = ids.map((id) => `<Contents><Key>${prefix}${id}</Key><Size>1</Size></Contents>`);
  response.end(
    `<ListBucketResult><IsTruncated>false</IsTruncated>${entries.join('')}</ListBucketResult>`,
  );
});
await once(server.listen(0, '127.0.0.1'), 'listening');
const folder = dataFolder(fs.mkdtempSync(join(tmpdir(), 'pileus-take-over-')));
afterAll(() => {
  server.close();
  fs.rmSync(folder.root, { recursive: true });
});

const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
const target = { endpoint, accessKey: 'a', secretKey: 'b', bucket: 'far', prefix: '' };
const access = {
  target,
  id: '0'.repeat(16),
  cloudId: '0'.repeat(64),
  key: '0'.repeat(64),
  keyFile: '',
};

test('a backup since the restore shows that the original runs', async () => {
  markAsCopy(folder, { access, newestId: await newestBackupId(access) });
  await refuseLiveOriginal(folder);
  ids.push('00000002-bbbbbbbb');
  await expect(refuseLiveOriginal(folder)).rejects.toThrow(withCode('original-runs'));
});

test('a copy reads backups, and changes them only after it has taken over', async () => {
  markAsCopy(folder, undefined);
  const timing = { clock: systemClock, random: seededRandom(1) };
  const store = targetOpener(timing, outgoingGateOf(folder))(target);
  expect(await store.has('file')).toBe(true);
  await expect(store.put('file', [])).rejects.toThrow(withCode('restored-copy'));
  await expect(store.delete('file')).rejects.toThrow(withCode('restored-copy'));
  takeOver(folder);
  await store.delete('file');
  expect(changes).toEqual(['DELETE /far/file']);
});
