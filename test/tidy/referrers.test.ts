/** Every table declares which blobs its rows refer to. An unknown one stops garbage collection. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { volumeReferrers } from '#block-gateway';
import { computeReferrers } from '#core/schemas/compute/referrers';
import { measureReferrers } from '#core/schemas/metering/referrers';
import { objectReferrers } from '#objects';
import { type Blobs, joinReferrers, type Tables } from '#quorum';
import { controlReferrers } from '#quorum/control-records';

const root = join(import.meta.dirname, '../..');
const named = /(?:\b\w*[tT]able = |\btable: )'([a-z][a-z0-9-]{0,15})'/g;

const modules = [
  'objects',
  'proxy',
  'block-gateway',
  'quorum',
  'compute-hooks',
  'cloud',
  'core',
  'cli',
  'replicator',
  'membership',
  'failover',
  'hosts',
  'server',
];

/** The files that use the cluster's rows. Other tables are SQL. */
function sourcesIn(module: string): string[] {
  return readdirSync(join(root, module), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.ts') && !/\.(test|contract)\.ts$|testing|bench/.test(path))
    .map((path) => readFileSync(join(root, module, path), 'utf8'))
    .filter(
      (text) =>
        /objects|proxy|block-gateway|quorum/.test(module) || /'#quorum'|Referrers/.test(text),
    );
}

test('every table of rows has a registered referrer', () => {
  const nowhere = { tables: {} as Tables, blobs: {} as Blobs };
  const known = joinReferrers(
    objectReferrers,
    volumeReferrers(nowhere),
    computeReferrers,
    measureReferrers,
    controlReferrers,
  );
  const found = new Set<string>();
  for (const text of modules.flatMap(sourcesIn))
    for (const [, table = ''] of text.matchAll(named)) found.add(table);
  expect([...found].sort()).toEqual(Object.keys(known).sort());
});
