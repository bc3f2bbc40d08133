/**
 * The cost of a small request in three clouds, each with ten times the objects, containers,
 * connections and volumes of the previous: `node bench/scale/growth.ts [ROUNDS]`. The clouds
 * alternate, so that a disturbance affects all alike.
 */
import { TestCloud } from '../../test/support/cloud.ts';
import { ProjectClient } from '../../test/support/project-client.ts';
import { median } from '../compare.ts';
import { ObjectBench } from '../object-bench.ts';
import { objectPreset } from '../presets.ts';
import type { Row } from '../result.ts';
import { renderFigure, renderTable } from '../table.ts';
import type { ObjectWorkload } from '../workload.ts';

const rounds = Number(process.argv[2] ?? 3);
const settings = [
  'image: { guest: false }',
  'compute: { hypervisor: fake }',
  'volume: { volumesPerProject: -1, gigabytesPerProject: -1 }',
].join('\n');
const pace = { durationS: 3, warmUpS: 1, workers: 1 };

interface Grown {
  readonly scale: number;
  readonly cloud: TestCloud;
  readonly bench: ObjectBench;
  readonly workloads: readonly ObjectWorkload[];
  readonly rows: Row[];
}

const sizeOf = (scale: number) => ({
  objects: 1000 * scale,
  containers: 10 * scale,
  connections: 10 * scale,
  volumes: scale,
});

async function grow(scale: number, cloud: TestCloud): Promise<Grown> {
  const { objects, containers, connections, volumes } = sizeOf(scale);
  const { url, token } = await cloud.session();
  for (let at = 1; at < containers; at++) {
    const response = await fetch(`${url}/c${at}`, {
      method: 'PUT',
      headers: { 'x-auth-token': token },
    });
    if (!response.ok)
      throw new Error(`container ${at}: ${response.status} ${await response.text()}`);
  }
  const client = new ProjectClient(cloud);
  for (let at = 0; at < volumes; at++)
    await client.call('POST', '/volume/v3/volumes', { volume: { size: 1 } });
  const { endpoints, s3, pid } = cloud.info;
  const bench = await ObjectBench.open(
    { kind: 's3', endpoint: endpoints.s3, ...s3, server: { pids: [pid] } },
    { container: 'growth', workers: 1, seed: 1, deletes: 1, keep: true, say: console.error },
  );
  // Reads cover a tenth of the objects, so the cache hit rate falls as the cloud grows.
  const workloads = objectPreset('quick', pace).map((workload) => ({
    ...workload,
    concurrency: connections,
    population: objects / 10,
    listed: { objects: objects - objects / 10, sizeBytes: 128 },
  }));
  return { scale, cloud, bench, workloads, rows: [] };
}

function lineOf({ scale, workloads, rows }: Grown): string[] {
  const costs = workloads.map(({ name }) => {
    const own = rows.filter(({ workload }) => workload === name);
    return renderFigure(
      median(own.map((row) => row.server_cpu_ms_per_op ?? Number.NaN)) ?? Number.NaN,
    );
  });
  const errors = rows.reduce((sum, row) => sum + row.total.errors + row.corrupt, 0);
  return [...Object.values(sizeOf(scale)).map(String), ...costs, String(errors)];
}

const clouds: TestCloud[] = [];
const grown: Grown[] = [];
try {
  for (const scale of [1, 10, 100]) {
    const cloud = await TestCloud.start('growth', settings);
    clouds.push(cloud);
    grown.push(await grow(scale, cloud));
  }
  // Round 0 creates the objects and warms up the compiler.
  for (let round = 0; round <= rounds; round++)
    for (const at of [1, 0])
      for (const { bench, workloads, rows } of grown) {
        const row = workloads[at] && (await bench.run(workloads[at], round));
        if (row !== undefined && round > 0) rows.push(row);
      }
  const heads = [...Object.keys(sizeOf(1)), 'PUT 4 KiB, CPU ms', 'GET 4 KiB, CPU ms', 'errors'];
  console.log(renderTable(heads, grown.map(lineOf)));
} finally {
  for (const { bench } of grown) await bench.close();
  for (const cloud of clouds) await cloud.remove();
}
