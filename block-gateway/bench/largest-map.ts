/**
 * Opens a full volume of 4 TiB whose map is as large as the cleaner lets it become:
 * `node block-gateway/bench/largest-map.ts`.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { extentsPerTib } from '../engine/cleaning/policy.ts';
import { roundUp } from '../engine/units.ts';
import { makeUpVolume, openStore } from './synthetic-volume.ts';

const tib = 2 ** 40;
const sizeTib = 4;

function usedMib(): number {
  setFlagsFromString('--expose-gc');
  // The second collection waits for the first to free its buffers.
  for (let round = 0; round < 2; round++) runInNewContext('gc')();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return (heapUsed + arrayBuffers) / 2 ** 20;
}

const folder = await mkdtemp(join(tmpdir(), 'pileus-map-'));
const store = await openStore(folder);
const pieceBytes = roundUp(tib / extentsPerTib, 4096);
const id = await makeUpVolume(store, { sizeBytes: sizeTib * tib, pieceBytes });
const beforeMib = usedMib();
const start = process.cpuUsage();
(await store.volumes.open(id)).release();
const { user, system } = process.cpuUsage(start);
console.log(`${((user + system) / 1e6).toFixed(1)} s of CPU time to open it`);
console.log(`${((usedMib() - beforeMib) / sizeTib).toFixed(0)} MiB for each TiB`);
await store.close();
await rm(folder, { recursive: true });
