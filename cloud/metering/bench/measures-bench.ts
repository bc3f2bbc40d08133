/**
 * Benchmarks the measure store in memory, with three hours of 30 meters per server and minute.
 *
 *     node cloud/metering/bench/measures-bench.ts [SERVERS] [MINUTES]
 */
import { seededRandom } from '#common';
import { createMemoryCluster } from '../../../objects/testing/memory-cluster.ts';
import type { Measure } from '../store/block.ts';
import { MeasureReader } from '../store/measure-reader.ts';
import { MeasureStore } from '../store/measure-store.ts';
import { unlimited } from '../work/costs.ts';

const servers = Number(process.argv[2] ?? 500);
const meters = 30;
const minutes = Number(process.argv[3] ?? 180);
const beginUs = 1_766_000_000_000_000;
const rowBytes = 100;

const random = seededRandom(1);
const cluster = createMemoryCluster();
const store = new MeasureStore(cluster.tables);
const levels = new Float64Array(servers * meters);

/** A third of the meters are constant, a third are counters, and a third fluctuate. */
function sweepOf(server: number, timeUs: number): Measure[] {
  return Array.from({ length: meters }, (_, series) => {
    const at = server * meters + series;
    const step = [0, random.below(50_000), random.below(200) - 100][series % 3] ?? 0;
    levels[at] = (levels[at] ?? 0) + step;
    return { series, timeUs, value: levels[at] ?? 0 };
  });
}

function microsecondsSince(before: NodeJS.CpuUsage): number {
  const { user, system } = process.cpuUsage(before);
  return user + system;
}

const writing = process.cpuUsage();
for (let minute = 0; minute < minutes; minute++)
  for (let server = 0; server < servers; server++)
    await store.append(`server ${server}`, sweepOf(server, beginUs + minute * 60_000_000));
const count = servers * meters * minutes;
const each = microsecondsSince(writing) / count;

const rows = [...cluster.rows.values()].flatMap((partition) => [...partition.values()]);
const bytes = rows.reduce((sum, row) => sum + row.bodyLength + rowBytes, 0);

const reading = process.cpuUsage();
const range = { fromUs: beginUs, toUs: beginUs + minutes * 60_000_000 };
const read = Math.min(servers, 100);
for (let server = 0; server < read; server++)
  for await (const _ of new MeasureReader(store.source, unlimited()).days(
    `server ${server}`,
    range,
    new Set([1]),
  ));

console.log(`write    ${each.toFixed(2)} µs of CPU a measure`);
console.log(`store    ${(bytes / count).toFixed(2)} bytes a measure and copy`);
console.log(
  `read     ${(microsecondsSince(reading) / read / 1_000).toFixed(2)} ms for one meter's ${minutes} minutes`,
);
