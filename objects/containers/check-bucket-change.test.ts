import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import type { Fields } from '../fields.ts';
import { checkBucketChange } from './check-bucket-change.ts';

const enabled = { versioning: 'enabled' };
const suspended = { versioning: 'suspended' };
const excluding = { 'versioning-exclusions': '{}' };
const lock = { 's3-object-lock': '' };
const rules = { 's3-replication': '' };
const archive = { 'versions-location': 'old' };
const sync = { 'sync-to': '//realm/cluster/a/c' };

test.each<[Fields, Fields, string]>([
  [{}, lock, 'versioning-needed'],
  [{ ...enabled, ...lock }, suspended, 'versioning-needed'],
  [{ ...enabled, ...lock }, excluding, 'versioning-needed'],
  [{ ...enabled, ...rules }, suspended, 'versioning-needed'],
  [{ ...enabled, ...rules }, excluding, 'versioning-needed'],
  [{ ...suspended, ...excluding, ...lock }, enabled, 'versioning-needed'],
  [suspended, rules, 'replication-refused'],
  [{ ...enabled, ...excluding }, rules, 'replication-refused'],
  [archive, enabled, 'versioning-unwanted'],
  [suspended, archive, 'versioning-unwanted'],
  [sync, enabled, 'versioning-unwanted'],
])('%j cannot get %j, but a bucket that has both can change', (before, change, code) => {
  const after = { ...before, ...change };
  expect(() => checkBucketChange('b', before, after)).toThrow(withCode(code));
  expect(checkBucketChange('b', after, { ...after, other: '1' })).toBeUndefined();
});

test.each<Fields>([
  suspended,
  { ...enabled, ...excluding },
  { ...enabled, ...lock, ...rules },
  { ...archive, ...sync },
])('%j is valid', (system) => {
  expect(checkBucketChange('b', {}, system)).toBeUndefined();
});
