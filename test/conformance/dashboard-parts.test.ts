/** Parts of the dashboard that need no browser. */

import { afterEach, expect, test, vi } from 'vitest';
import { parse } from 'yaml';
import { compareNetworks } from '../../dashboard/api/network-order.ts';
import { keepingNumbers } from '../../dashboard/api/written-number.ts';
import { operands, option } from '../../dashboard/command-arguments.ts';
import {
  amountOf,
  currencyIn,
  groupsIn,
  monthsUntil,
  sumsOf,
} from '../../dashboard/pages/costs/sums.ts';
import { draftOf, noDraft, textIn } from '../../dashboard/pages/stacks/draft.ts';
import { layoutOf } from '../../dashboard/pages/stacks/layout.ts';
import { yamlOf } from '../../dashboard/pages/stacks/yaml.ts';
import { sumOf } from '../../dashboard/pages/usage/sums.ts';

afterEach(() => vi.unstubAllGlobals());

test('retries a request after a broken connection only if repeating it is safe', async () => {
  const sent: { method: string; key: string | undefined }[] = [];
  vi.stubGlobal('addEventListener', () => {});
  vi.stubGlobal('localStorage', { getItem: () => 'key' });
  vi.stubGlobal('fetch', async (_: string, { method = '', headers }: RequestInit) => {
    sent.push({ method, key: new Headers(headers).get('Idempotency-Key') ?? undefined });
    if (sent.length % 2 === 1) throw new TypeError('Failed to fetch');
    return new Response('{}', { headers: { 'Content-Type': 'application/json' } });
  });
  // A computed path, because the module needs the browser's types.
  const source = new URL('../../dashboard/api/http.ts', import.meta.url).pathname;
  const { call } = (await import(source)) as {
    call(
      path: string,
      options: { readonly method: string; readonly body?: object },
    ): Promise<unknown>;
  };
  for (const method of ['GET', 'PUT', 'DELETE']) await call('/api/compute/x', { method });
  expect(sent.splice(0).map(({ method }) => method)).toEqual([
    ...['GET', 'GET', 'PUT', 'PUT', 'DELETE', 'DELETE'],
  ]);
  await call('/api/compute/servers', { method: 'POST', body: {} });
  const [first, second] = sent.splice(0);
  expect(first?.key).toMatch(/^[0-9a-f]{32}$/);
  expect(second).toEqual(first);
  const action = call('/api/compute/servers/s/action', { method: 'POST', body: {} });
  await expect(action).rejects.toThrow('Failed to fetch');
  expect(sent).toEqual([{ method: 'POST', key: undefined }]);

  // A creation without an answer keeps its key until a resource of its kind is deleted.
  const keys: (string | null)[] = [];
  vi.stubGlobal('fetch', async (_: string, { method, headers }: RequestInit) => {
    if (method === 'POST') keys.push(new Headers(headers).get('Idempotency-Key'));
    return new Response(null, { status: method === 'POST' ? 504 : 204 });
  });
  for (const deleted of ['s/tags/new', 's?restorable=true', 's']) {
    const lost = call('/api/compute/servers', { method: 'POST', body: {} });
    await expect(lost).rejects.toMatchObject({ status: 504 });
    await call(`/api/compute/servers/${deleted}`, { method: 'DELETE' });
  }
  expect(keys.map((key) => key === keys[0])).toEqual([true, true, false]);
});

test('writes templates as conventional YAML without losing data', () => {
  const script = '#!/bin/sh\nset -e\n\n  echo "a: b" # c\n';
  const template = {
    heat_template_version: '2021-04-16',
    parameters: { size: { type: 'number', default: 2 }, on: { type: 'boolean', default: 'yes' } },
    resources: {
      server: {
        type: 'OS::Nova::Server',
        properties: {
          user_data: { str_replace: { template: script, params: { $a: { get_param: 'size' } } } },
          networks: [{ port: { get_resource: 'port' } }, { network: 'x'.repeat(80) }, []],
          metadata: {
            '': null,
            'a: b': '- c',
            d: ' e ',
            f: 'g\n\n',
            h: '1e3',
            i: '~',
            j: 1.5,
            k: {},
          },
          many: [['a'.repeat(50), ['b'.repeat(50), { c: script, d: 'e\nf' }]], 'ünï\u0001\u2028'],
        },
      },
    },
  };
  const text = yamlOf(template);
  expect(parse(text, { version: '1.1' })).toEqual(template);
  expect(text).toContain('    type: OS::Nova::Server\n');
  expect(text).toContain('{port: {get_resource: port}}');
  expect(text).toContain('  echo "a: b" # c\n');
});

test('identifies the template among several uploaded files', () => {
  const file = (path: string, text: string) => ({ path, text });
  const inner = file('web/lib/one.yaml', 'heat_template_version: 2021-04-16\n');
  const main = file('web/all.yaml', 'heat_template_version: 2021-04-16\n# lib/one.yaml, run.sh\n');
  const others = [file('web/run.sh', 'parameters'), file('web/env.yaml', 'parameters: {a: b}\n')];
  expect(draftOf([inner, ...others, main], noDraft)).toEqual({
    template: main.text,
    environments: ['env.yaml'],
    values: {},
    files: { 'lib/one.yaml': inner.text, 'run.sh': 'parameters', 'env.yaml': others[1]?.text },
  });
});

test('reads a dropped file as UTF-8 or UTF-16, and substitutes no character', () => {
  const saved = [
    Buffer.from('Café'),
    Buffer.from('\ufeffCafé', 'utf16le'),
    Buffer.from('Café', 'latin1'),
  ];
  expect(saved.map(textIn)).toEqual(['Café', 'Café', undefined]);
});

test('shows the numbers of a template as they were written', () => {
  const text = '{"a": [1.0, 1.5, 2, 12345678901234567890]}';
  expect(yamlOf(JSON.parse(text, keepingNumbers))).toBe('a: [1.0, 1.5, 2, 12345678901234567890]\n');
});

test('draws each resource to the right of its dependencies, without overlaps', () => {
  const node = (id: string, ...needs: string[]) => ({ id, needs });
  const all = [node('server', 'port', 'key'), node('port', 'net'), node('net'), node('key')];
  const places = layoutOf(all);
  expect(['net', 'key', 'port', 'server'].map((id) => places.get(id)?.column)).toEqual([
    0, 0, 1, 2,
  ]);
  const taken = [...places.values()].map(({ column, y }) => `${column} ${y}`);
  expect(new Set(taken).size).toBe(all.length);
});

test('sums usage exactly within a month', () => {
  const period = { start: new Date('2026-01-01T00:00:00Z'), end: new Date('2026-02-01T00:00:00Z') };
  const span = { kind: 'server', resource_id: 'a', project_id: 'p', labels: {} } as const;
  const facts = { vcpus: 2, memory_mib: 2048, disk_gib: 10, ephemeral_gib: 0 };
  const spans = [
    { ...span, facts, from: '2025-12-31T00:00:00Z', to: '2026-01-01T01:00:00Z' },
    { ...span, facts, from: '2026-01-01T01:00:00Z', to: null },
  ];
  const used = sumOf(spans, period, Date.parse('2026-01-01T03:00:00Z'));
  expect(used).toEqual({ count: 1, hours: 3, cpus: 6, memoryGib: 6, gib: 30 });
  expect(sumOf(spans, period, Date.parse('2026-03-01T00:00:00Z')).hours).toBe(31 * 24);
});

test('shows monthly costs, highest first, in the current currency', () => {
  expect(monthsUntil(new Date('2027-01-31T23:00:00Z'), 3)).toEqual([
    ...['2027-01', '2026-12', '2026-11'],
  ]);
  const cost = (group: string, amount: number, kind = 'server' as const) => ({
    group,
    amount,
    kind,
    currency: group === 'c' ? 'USD' : 'EUR',
  });
  const months = [
    { id: '2027-01', costs: [cost('a', 1), cost('b', 1), cost('c', 0.5)] },
    { id: '2026-12', costs: [cost('b', 2), cost('d', 9)] },
  ];
  expect(groupsIn(months)).toEqual(['b', 'a', 'c', 'd']);
  expect(amountOf(months[0]?.costs ?? [], { group: 'a' })).toBe(1);
  expect(amountOf(months[0]?.costs ?? [], { kind: 'volume' })).toBe(0);
  expect(sumsOf(months[0]?.costs ?? [])).toEqual([
    { currency: 'EUR', amount: 2 },
    { currency: 'USD', amount: 0.5 },
  ]);
  const books = [
    { currency: 'EUR', valid_from: '2026-01-01' },
    { currency: 'CHF', valid_from: '2027-02-01' },
  ];
  expect(currencyIn(books, Date.parse('2027-01-31'))).toBe('EUR');
  expect(currencyIn(books, Date.parse('2027-02-01'))).toBe('CHF');
});

test('a name that begins with a dash is not parsed as an option in a shown command', () => {
  expect([...option('--flavor', 'small'), ...operands('web')]).toEqual([
    '--flavor',
    'small',
    'web',
  ]);
  expect([...option('--flavor', '-x'), ...operands('web', '--all')]).toEqual([
    ...['--flavor=-x', '--', 'web', '--all'],
  ]);
});

test('the default external network comes before those that other projects offer', () => {
  const networks = [
    { name: 'internet', 'router:external': true },
    { name: 'public', 'router:external': true, is_default: true },
    { name: 'web', 'router:external': false },
  ];
  const names = networks.toSorted(compareNetworks).map(({ name }) => name);
  expect(names).toEqual(['web', 'public', 'internet']);
});
