/** Creates and lists fake servers: `node compute-hooks/bench/servers-bench.ts [COUNT]`. */
import { imageId, startComputeCloud } from '../testing/cloud.ts';

const count = Number(process.argv[2] ?? 1_000);
const cloud = await startComputeCloud({
  settings: { instancesPerProject: -1, coresPerProject: -1, ramMibPerProject: -1 },
});
const server = { name: 'many', imageRef: imageId, flavorRef: '1', networks: 'none' };

const startedMs = performance.now();
await cloud.call('member', 'POST', '/servers', { server: { ...server, min_count: count } }, '2.93');
await cloud.settled();
const seconds = (performance.now() - startedMs) / 1_000;
process.stdout.write(`${count} servers created in ${seconds.toFixed(1)} s\n`);

// Warms up the JIT compiler.
for (let round = 0; round < 5; round++) await cloud.call('member', 'GET', '/servers/detail');
for (const path of ['/servers', '/servers/detail']) {
  const before = process.cpuUsage();
  const { body } = await cloud.call('member', 'GET', path);
  const { user, system } = process.cpuUsage(before);
  const cpuMs = ((user + system) / 1_000).toFixed(0);
  process.stdout.write(`${path}: ${body.servers.length} servers in ${cpuMs} ms of CPU time\n`);
}
await cloud.close();
