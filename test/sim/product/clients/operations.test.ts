import { expect, test } from 'vitest';
import { operations } from '../../../sweep/operations/table.ts';
import { exemptions, subjectOperations, volumeOperations } from './operations.ts';

test('each writing operation is used by a simulated client, or has a stated exemption', () => {
  const used = [...subjectOperations.map(([name]) => name), ...volumeOperations];
  expect([...used, ...exemptions.keys()].sort()).toEqual([...operations.keys()].sort());
});
