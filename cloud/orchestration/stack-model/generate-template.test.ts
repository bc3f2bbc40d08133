import { expect, test } from 'vitest';
import type { ValueMap } from '../template/value-types.ts';
import { templateOf } from './generate-template.ts';
import { generatedKinds } from './generated-kinds.ts';

test('the template of the project that owns the external network omits it and its subnets', () => {
  const listed: Record<string, ValueMap[]> = {
    networks: [
      { id: 'n1', name: 'public', 'router:external': true },
      { id: 'n2', name: 'net' },
    ],
    subnets: [
      { id: 's1', name: 'public', network_id: 'n1' },
      { id: 's2', name: 'subnet', network_id: 'n2' },
    ],
  };
  const lists = new Map(generatedKinds.map((kind) => [kind, listed[kind.many] ?? []]));
  expect(Object.keys(templateOf(lists, new Set()).resources)).toEqual(['net', 'subnet']);
});
