import { expect, test } from 'vitest';
import type { Provider, ProviderSnapshot } from '../snapshot.ts';
import { findCandidates } from './find.ts';
import { type CandidateRequest, emptyFilter, type RequestGroup } from './request.ts';

interface Sketch {
  readonly parent?: string;
  readonly has?: Readonly<Record<string, number>>;
  readonly used?: Readonly<Record<string, number>>;
  readonly traits?: readonly string[];
  readonly aggregates?: readonly string[];
}

/** Parents must precede their children. */
function worldOf(sketches: Readonly<Record<string, Sketch>>): ProviderSnapshot {
  const providers = new Map<string, Provider>();
  for (const [id, { parent = null, has = {}, used = {}, traits, aggregates }] of Object.entries(
    sketches,
  )) {
    const inventories = Object.entries(has).map(([name, total]) => [
      name,
      { total, reserved: 0, min_unit: 1, max_unit: total, step_size: 1, allocation_ratio: 1 },
    ]);
    providers.set(id, {
      id,
      name: id,
      generation: 0,
      parentId: parent,
      reported: undefined,
      used,
      rootId: providers.get(parent ?? '')?.rootId ?? id,
      inventories: Object.fromEntries(inventories),
      traits: new Set(traits),
      aggregates: new Set(aggregates),
    });
  }
  return { providers, traits: new Set(), classes: new Set() };
}

const group = (
  name: string,
  resources: RequestGroup['resources'],
  more: Partial<RequestGroup> = {},
): RequestGroup => ({
  name,
  resources,
  traits: emptyFilter,
  aggregates: emptyFilter,
  inTree: undefined,
  ...more,
});

/** Each candidate as a line of `provider class=amount`. */
function candidatesOf(
  world: ProviderSnapshot,
  groups: readonly RequestGroup[],
  more: Partial<CandidateRequest> = {},
): string[] {
  const request = {
    groups,
    isolate: false,
    rootTraits: emptyFilter,
    sameSubtrees: [],
    nested: true,
  };
  return findCandidates(world, { ...request, limit: 1000, ...more })
    .map(({ takings }) =>
      Object.entries(takings)
        .flatMap(([id, amounts]) =>
          Object.entries(amounts).map(([name, n]) => `${id} ${name}=${n}`),
        )
        .sort()
        .join(', '),
    )
    .sort();
}

const required = (...traits: string[]) => ({ all: traits.map((trait) => [trait]), none: [] });

/** A host with two NUMA nodes, each with its own device, and a second host. */
const numa = worldOf({
  one: { has: { DISK_GB: 100 } },
  'one-a': { parent: 'one', has: { VCPU: 4, MEMORY_MB: 1024 }, traits: ['HW_A'] },
  'one-b': { parent: 'one', has: { VCPU: 4, MEMORY_MB: 1024 }, used: { VCPU: 3 } },
  'gpu-a': { parent: 'one-a', has: { VGPU: 1 }, traits: ['CUSTOM_FAST'] },
  'gpu-b': { parent: 'one-b', has: { VGPU: 1 } },
  two: { has: { VCPU: 8, MEMORY_MB: 4096, DISK_GB: 50 } },
});

test('the unsuffixed group may span a provider tree, and a suffixed group uses one provider', () => {
  const spec = { VCPU: 2, DISK_GB: 10 };
  expect(candidatesOf(numa, [group('', spec)])).toEqual([
    'one DISK_GB=10, one-a VCPU=2',
    'two DISK_GB=10, two VCPU=2',
  ]);
  expect(candidatesOf(numa, [group('_A', spec)])).toEqual(['two DISK_GB=10, two VCPU=2']);
  expect(candidatesOf(numa, [group('', spec)], { nested: false })).toEqual([
    'two DISK_GB=10, two VCPU=2',
  ]);
});

test('groups share a provider unless they are isolated, and never exceed its capacity', () => {
  const each = [group('1', { VGPU: 1 }), group('2', { VGPU: 1 })];
  expect(candidatesOf(numa, each)).toEqual([
    'gpu-a VGPU=1, gpu-b VGPU=1',
    'gpu-a VGPU=1, gpu-b VGPU=1',
  ]);
  const both = [group('1', { VCPU: 1 }), group('2', { VCPU: 1 })];
  expect(candidatesOf(numa, both)).toContain('one-a VCPU=2');
  expect(candidatesOf(numa, both)).not.toContain('one-b VCPU=2');
  expect(candidatesOf(numa, both, { isolate: true })).toEqual([
    'one-a VCPU=1, one-b VCPU=1',
    'one-a VCPU=1, one-b VCPU=1',
  ]);
});

test('same_subtree requires one of the providers to be an ancestor of the others', () => {
  const near = [group('_C', { VCPU: 1 }), group('_G', { VGPU: 1 })];
  expect(candidatesOf(numa, near)).toHaveLength(4);
  expect(candidatesOf(numa, near, { sameSubtrees: [['_C', '_G']] })).toEqual([
    'gpu-a VGPU=1, one-a VCPU=1',
    'gpu-b VGPU=1, one-b VCPU=1',
  ]);
  // A group without resources anchors the subtree.
  const below = [group('_N', {}, { traits: required('HW_A') }), group('_G', { VGPU: 1 })];
  expect(candidatesOf(numa, below, { sameSubtrees: [['_N', '_G']] })).toEqual(['gpu-a VGPU=1']);
});

test('required traits apply to the allocating providers, and root_required to the root', () => {
  const fast = { all: [['CUSTOM_FAST', 'CUSTOM_FASTER']], none: [] };
  expect(candidatesOf(numa, [group('', { VGPU: 1 }, { traits: fast })])).toEqual(['gpu-a VGPU=1']);
  const slow = { all: [], none: ['CUSTOM_FAST'] };
  expect(candidatesOf(numa, [group('', { VGPU: 1 }, { traits: slow })])).toEqual(['gpu-b VGPU=1']);
  expect(candidatesOf(numa, [group('', { VGPU: 1 })], { rootTraits: required('HW_A') })).toEqual(
    [],
  );
});

test('a sharing provider serves the trees in its aggregate', () => {
  const sharing = ['MISC_SHARES_VIA_AGGREGATE'];
  const world = worldOf({
    near: { has: { VCPU: 4 }, aggregates: ['rack'] },
    far: { has: { VCPU: 4 } },
    store: { has: { DISK_GB: 1000 }, traits: sharing, aggregates: ['rack'] },
  });
  expect(candidatesOf(world, [group('', { VCPU: 1, DISK_GB: 10 })])).toEqual([
    'near VCPU=1, store DISK_GB=10',
  ]);
  expect(candidatesOf(world, [group('', { DISK_GB: 10 })])).toEqual(['store DISK_GB=10']);
  const inRack = { aggregates: required('rack') };
  expect(candidatesOf(world, [group('', { VCPU: 1 }, inRack)])).toEqual(['near VCPU=1']);
});

test('the search is bounded for trees with many equal providers', () => {
  const cards = Array.from({ length: 60 }, (_, at) => [
    `card${at}`,
    { parent: 'host', has: { VGPU: 1 } },
  ]);
  const world = worldOf({ host: {}, ...Object.fromEntries(cards) });
  const groups = ['1', '2', '3', '4'].map((name) => group(name, { VGPU: 1 }));
  expect(candidatesOf(world, groups, { isolate: true, limit: 5 })).toHaveLength(5);
  const impossible = [...groups, group('5', { VGPU: 1 })];
  const all = candidatesOf(world, impossible, { isolate: true, limit: 1_000_000 });
  expect(all.length).toBeLessThan(20_001);
});
