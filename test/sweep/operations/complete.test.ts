/** Every route, call and job has an entry. The compiler checks those of Swift and of volumes. */
// @covers objects proxy replicator block-gateway core/volume server/data-plane
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { callTable } from '../../../core/control/calls/call-table.ts';
import { storageCallTable } from '../../../core/control/calls/storage-call-table.ts';
import { controlRoutes, routes } from '../../../proxy/s3/routes.ts';
import { jobs } from '../machine/jobs.ts';
import { emptyImage, Machine } from '../machine/machine.ts';
import { MemoryCloud } from '../machine/memory-cloud.ts';
import { cloudBackupTable } from './backups.ts';
import { jobSources, jobStarts } from './jobs.ts';
import { operatorTable, storageCall } from './operator.ts';
import { s3Table } from './s3.ts';
import { operations } from './table.ts';
import { volumeCallTable, workflowTable } from './volume-api.ts';

const root = join(import.meta.dirname, '../../..');

test('each route of S3 that can write has an entry', () => {
  const writing = [...routes, ...controlRoutes].filter(
    ({ method, run }) => run !== undefined && !['GET', 'HEAD'].includes(method),
  );
  expect(new Set(Object.keys(s3Table))).toEqual(new Set(writing.map((route) => route.operation)));
});

test("each of the operator's storage calls has an entry", () => {
  const calls = Object.keys(callTable).filter(
    (name) => storageCall.test(name) || name in storageCallTable,
  );
  expect(
    new Set(Object.keys({ ...operatorTable, ...volumeCallTable, ...cloudBackupTable })),
  ).toEqual(new Set(calls));
});

test('each workflow of the volume API has an entry', async () => {
  const machine = await Machine.start(emptyImage(), { isSole: true, sources: new Map() });
  const { workflows } = await machine.run(new MemoryCloud(machine).volumeApi('empty'));
  const own = workflows.filter((name) => !name.startsWith('secret.'));
  expect(new Set(Object.keys(workflowTable))).toEqual(new Set(own));
});

test('each storage job has an entry', () => {
  const started = globSync(jobSources, { cwd: root })
    .filter((path) => !/\.test\.ts$|\/(testing|bench)\//.test(path))
    .flatMap((path) => {
      const text = readFileSync(join(root, path), 'utf8');
      const count = text.match(
        /(?<![.\w])(startJob|repeat|repeatPoll)\(|\.start\((pace\)|\{[^}]*restRatio)/g,
      )?.length;
      return count === undefined ? [] : [[path, count]];
    });
  const entries = Object.entries(jobStarts).map(([path, { length }]) => [path, length]);
  expect(Object.fromEntries(entries)).toEqual(Object.fromEntries(started));
});

test('each job that is not exempt completes an operation', () => {
  const listed = Object.values(jobStarts).flatMap((list) =>
    list.filter((entry) => typeof entry === 'string'),
  );
  const used = [...operations.values()].flatMap(({ job }) => job ?? []);
  expect(new Set(listed)).toEqual(new Set(Object.keys(jobs)));
  expect(new Set(used)).toEqual(new Set(listed));
});
