/** Small files of the data folder, as the releases wrote them. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { decodeRingFile } from '#ring';
import { encodeMap, loadMap } from '../cluster-map.ts';
import { ringChangeStore } from '../folder/change-file.ts';
import { type DataFolder, dataFolder } from '../folder/data-folder.ts';
import { scrubFiles } from '../folder/file-copies.ts';

function folderWith(golden: string, path: string): DataFolder {
  const folder = dataFolder(fs.mkdtempSync(join(tmpdir(), 'pileus-golden-')));
  onTestFinished(() => fs.rmSync(folder.root, { recursive: true }));
  fs.mkdirSync(dirname(folder.path(path)), { recursive: true });
  fs.copyFileSync(join(import.meta.dirname, golden), folder.path(path));
  return folder;
}

test('a cluster map of version 1, while replicas move to a storage node', () => {
  const map = loadMap(folderWith('cluster-map-1.json', 'ring/map.json'));
  expect(map).toMatchObject({ clusterId: 'golden-cluster', epoch: 2 });
  expect(map?.nodes).toEqual([
    {
      name: 'n1',
      host: '10.0.0.2',
      port: 8090,
      socket: '/run/n1.sock',
      devices: [2],
      fingerprint: 'ab'.repeat(32),
    },
  ]);
  expect([map?.ring.devices.length, map?.next?.devices.length]).toEqual([2, 3]);
});

test('a cluster map of version 2, while fragments move in a doubled ring', () => {
  const map = loadMap(folderWith('cluster-map-2.json', 'ring/map.json'));
  expect(map).toMatchObject({ epoch: 3, ring: { partPower: 3, doublings: 1 } });
  const firstRows = [map?.ring, map?.next].map((ring) => [...(ring?.tables[0]?.rows[0] ?? [])]);
  expect(firstRows).toEqual([
    [0, 0, 1, 1, 2, 2, 0, 0],
    [3, 0, 1, 1, 2, 2, 0, 0],
  ]);
  expect(map && encodeMap(map).version).toBe(2);
});

test('a ring change of version 1 whose undo abandons a wave', () => {
  const store = ringChangeStore(folderWith('ring-change-1-undoing.json', 'ring/change.json'));
  expect(store.load()).toMatchObject({ state: 'undoing', abandonsWave: true });
});

test('a ring change of version 1', () => {
  const change = ringChangeStore(folderWith('ring-change-1.json', 'ring/change.json')).load();
  expect(change).toMatchObject({ state: 'running', paused: true, waves: 3, wavesDone: 1 });
  expect(change).toMatchObject({ partitionsMax: 4, plannedBytes: 3000, movedBytes: 1000 });
  expect(decodeRingFile(Buffer.from(change?.target ?? '', 'base64')).devices).toHaveLength(3);
});

test('a file copy of version 1 restores its corrupt file', () => {
  const folder = folderWith('kept-file-1', 'kept/files/secrets/salt');
  const path = folder.path('secrets', 'salt');
  fs.mkdirSync(dirname(path));
  fs.writeFileSync(folder.path('pileus.json'), '{}');
  fs.writeFileSync(path, 'a sacret');
  fs.utimesSync(path, 1_700_000_000, 1_700_000_000);
  expect(scrubFiles(folder)).toEqual(['secrets/salt']);
  expect(fs.readFileSync(path, 'utf8')).toBe('a secret');
});
