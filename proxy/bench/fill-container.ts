/**
 * Prepares three disk devices with a large container for `shards-bench.ts`. One device is loaded in
 * bulk and then copied, which gives the same result as replication.
 *
 *     node proxy/bench/fill-container.ts OBJECTS FOLDER
 */
import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import {
  largeContainer,
  loadedNames,
  loadObjects,
  openApiNode,
  openStore,
} from './large-container.ts';

const [objectsText, folder] = process.argv.slice(2);
const objects = Number(objectsText);
if (folder === undefined || !(objects > 0)) throw new Error('say how many objects, and where');

const store = await openStore(folder, 1);
const front = openApiNode(store, 1, 0);
const { container } = await front.containers.create(largeContainer);
const beforeMs = performance.now();
await loadObjects(store, front, container, loadedNames(objects));
const perRow = ((performance.now() - beforeMs) / objects) * 1000;
await front.close();
await store.close();
for (const at of ['1', '2']) await cp(join(folder, '0'), join(folder, at), { recursive: true });
console.log(`${objects} objects at ${perRow.toFixed(0)} µs each`);
