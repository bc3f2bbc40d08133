/** The rules on failure domains and new disks have one home each, which no caller goes around. */
import { expect, test } from 'vitest';
import { sources } from './sources.ts';

const product = sources().filter(
  ({ module, isTest }) => !isTest && ['membership', 'failover', 'server', 'cli'].includes(module),
);
const using = (pattern: RegExp) =>
  product.flatMap(({ path, text }) => (pattern.test(text) ? path : []));

test('one file lists the failure domains, and names a zone', () => {
  const list = /'machine'( \||,)\s+'(zone|disk|device)'|'(zone|disk)'( \||,)\s+'machine'/;
  const zoneKey = /\$\{(\w+\.)?region\}.?\$\{(\w+\.)?zone\}/;
  for (const pattern of [list, zoneKey])
    expect(using(pattern)).toEqual(['membership/ring/failure-domains.ts']);
});

test('a ring change is judged, unless it follows from a judged change or repairs a loss', () => {
  expect(using(/as ApprovedRing/)).toEqual(['membership/status/survival.ts']);
  expect(using(/withoutAsking\(/)).toEqual([
    // Nothing is stored in the table that it changes.
    'membership/disks/code-table.ts',
    'membership/disks/loss-recovery.ts',
    'membership/maintenance/drain/automatic-drain.ts',
    'membership/members/controller/reconciler.ts',
  ]);
});

test('a file that links a folder as a device checks it', () => {
  const checking = using(/await (checkNewDisks|checkAddedFolders)\(/);
  const linking = using(/(?<!function )\b(linkDevices?|relink)\(/);
  expect(linking.filter((path) => !checking.includes(path))).toEqual([
    'membership/folder/link-device.ts',
    // After `checkFirstStartOptions`.
    'server/start/open-cloud.ts',
    // It only removes links.
    'server/start/returning-folder.ts',
  ]);
});
