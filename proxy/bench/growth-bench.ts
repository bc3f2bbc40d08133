/**
 * Measures writes and listings in unsharded containers of different sizes. The cost should grow
 * only with the depth of the tree. `fill-container.ts` prepares the folders.
 *
 *     node proxy/bench/growth-bench.ts FOLDER …
 */
import type { ListObjects } from '#objects';
import { type ApiNode, largeContainer, nameOf, openApiNode, openStore } from './large-container.ts';

const written = 5_000;
const pages = 100;
const lanes = 16;

async function measure(what: string, count: number, inFlight: number, work: () => unknown) {
  const before = process.cpuUsage();
  const beforeMs = performance.now();
  const took: number[] = [];
  let left = count;
  const lane = async () => {
    while (left-- > 0) {
      const startedMs = performance.now();
      await work();
      took.push(performance.now() - startedMs);
    }
  };
  await Promise.all(Array.from({ length: inFlight }, lane));
  const { user, system } = process.cpuUsage(before);
  took.sort((a, b) => a - b);
  const at = (share: number) => (took[Math.floor((took.length - 1) * share)] ?? 0).toFixed(1);
  const cpu = ((user + system) / count).toFixed(0).padStart(7);
  const rate = ((count / (performance.now() - beforeMs)) * 1000).toFixed(0).padStart(7);
  console.log(`  ${what.padEnd(34)} ${cpu} µs of CPU ${rate}/s  p50 ${at(0.5)} p99 ${at(0.99)} ms`);
}

async function measureContainer(front: ApiNode): Promise<void> {
  const container = await front.containers.open(largeContainer.account, largeContainer.name);
  const { objects } = await front.containers.usage(container);
  console.log(`${objects} objects`);
  const anywhere = () => Math.floor(Math.random() * (objects / 10)) * 10;
  const page = (request: Partial<ListObjects>) =>
    front.containers.list(container, { limit: 1_000, ...request });
  const body = Buffer.alloc(0);
  const names = Array.from({ length: written }, () => nameOf(anywhere() + 9));
  const putting = names.values();
  await measure('put', written, lanes, () =>
    front.objects.put({ container, name: putting.next().value ?? '', body }),
  );
  await measure('first page of 1,000', pages, 1, () => page({}));
  await measure('page of 1,000 behind a marker', pages, 1, () =>
    page({ marker: nameOf(anywhere()) }),
  );
  // Names are numbers of nine digits, so any digit will do.
  await measure('page of 50 prefixes, as deep', pages, 1, () =>
    page({ marker: nameOf(anywhere()), delimiter: '5', limit: 50 }),
  );
  // Restores the container for the next run.
  const deleting = names.values();
  await measure('delete', written, lanes, () =>
    front.objects.delete({ container, name: deleting.next().value ?? '' }),
  );
}

for (const folder of process.argv.slice(2)) {
  const openedMs = performance.now();
  const before = process.cpuUsage();
  const store = await openStore(folder);
  const { user, system } = process.cpuUsage(before);
  const cpuMs = ((user + system) / 1000).toFixed(0);
  const ms = (performance.now() - openedMs).toFixed(0);
  console.log(`${folder}: three devices opened in ${ms} ms, ${cpuMs} ms of CPU`);
  const front = openApiNode(store, 1, 0);
  await measureContainer(front);
  await front.close();
  await store.close();
  console.log(`  the process takes ${(process.memoryUsage().rss / 2 ** 20).toFixed(0)} MiB`);
}
process.exit(0);
