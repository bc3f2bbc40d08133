/**
 * For random pairs of templates, the update does what was planned, and a second plan is empty.
 * `STACK_PAIRS=50` tries more pairs.
 */
// @slow

import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { type StackCloud, startStackCloud } from '../testing/cloud.ts';
import type { PlannedChange } from './plan.ts';

const pairs = Number(process.env.STACK_PAIRS ?? 8);

let cloud: StackCloud;
beforeAll(async () => {
  cloud = await startStackCloud();
});
afterAll(() => cloud.close());

type Json = Readonly<Record<string, unknown>>;
interface Resource {
  readonly type: string;
  readonly properties: Json;
}

const kinds = ['net', 'port', 'subnet', 'volume', 'server', 'text', 'value', 'group'] as const;

type Kind = (typeof kinds)[number];

/** One resource name in both templates, with its type and properties in each. */
interface Slot {
  readonly kind: Kind;
  readonly other: Kind | null;
  readonly before: number | null;
  readonly after: number | null;
}

const slot: fc.Arbitrary<Slot> = fc.record({
  kind: fc.constantFrom(...kinds),
  // Usually the type stays the same; sometimes another type takes the name.
  other: fc.option(fc.constantFrom(...kinds), { freq: 6 }),
  before: fc.option(fc.nat(3), { freq: 5 }),
  after: fc.option(fc.nat(3), { freq: 5 }),
});

function template(slots: readonly Slot[], which: 'before' | 'after'): Json {
  const resources: Record<string, Resource> = {};
  for (const [index, one] of slots.entries()) {
    const variant = one[which];
    if (variant === null) continue;
    const kind = which === 'after' ? (one.other ?? one.kind) : one.kind;
    const [net] = Object.entries(resources).find(([, { type }]) => type.endsWith('::Net')) ?? [];
    // A volume cannot shrink.
    const least = kind === 'volume' && one.kind === 'volume' ? (one.before ?? 0) : 0;
    resources[`r${index}`] = resource(kind, Math.max(variant, least), index, net);
  }
  return { heat_template_version: '2021-04-16', resources };
}

function resource(kind: Kind, variant: number, index: number, net: string | undefined): Resource {
  const name = `n${variant}`;
  const network = net === undefined ? 'public' : { get_resource: net };
  const of = (type: string, properties: Json) => ({ type: `OS::${type}`, properties });
  switch (kind) {
    case 'net':
      return of('Neutron::Net', { name, admin_state_up: variant !== 2 });
    case 'port':
      return of('Neutron::Port', { network, ...(variant === 0 ? {} : { name }) });
    case 'subnet':
      return of('Neutron::Subnet', { network, name, cidr: `10.${index}.${variant >> 1}.0/24` });
    case 'volume':
      return of('Cinder::Volume', { size: variant + 1, description: 'a disk' });
    case 'server':
      return of('Nova::Server', {
        image: 'blank',
        flavor: variant > 1 ? 'large' : 'small',
        networks: [{ network }],
        user_data: variant === 3 ? 'three' : 'fewer',
        metadata: { name },
      });
    case 'text':
      return of('Heat::RandomString', { length: 8 + (variant >> 1) });
    case 'value':
      return of('Heat::Value', {
        value: net === undefined || variant === 0 ? name : { get_attr: [net, 'name'] },
      });
    case 'group':
      return of('Heat::ResourceGroup', {
        count: variant,
        resource_def: { type: 'OS::Neutron::Router', properties: { name: `g${variant >> 1}` } },
      });
  }
}

/** Derives the effect on each resource from the update's events. */
function happened(events: readonly Json[], names: ReadonlySet<string>): Record<string, string> {
  const effects: Record<string, string> = {};
  for (const { resource_name: name, resource_status: status } of events) {
    const [, action = ''] = /^([A-Z]+)_COMPLETE$/.exec(String(status)) ?? [];
    const former = effects[String(name)];
    if (action === 'UPDATE') effects[String(name)] = 'update';
    if (action === 'CREATE') effects[String(name)] = names.has(String(name)) ? 'replace' : 'create';
    if (action === 'DELETE' && former === undefined) effects[String(name)] = 'delete';
  }
  return effects;
}

/** A value that is unknown in the plan may turn out unchanged. */
const allowed = ({ effect, changes }: PlannedChange): string[] => {
  const isSure = changes.some(
    ({ after, replaces }) => after !== undefined && (replaces || effect === 'update'),
  );
  return isSure || changes.length === 0 ? [effect] : ['none', 'update', effect];
};

test('an update has exactly the effects that its plan lists', {
  timeout: 300_000 + pairs * 30_000,
}, async () => {
  let count = 0;
  const pair = fc.array(slot, { minLength: 2, maxLength: 7 });
  const property = fc.asyncProperty(pair, async (slots) => {
    const name = `pair-${count++}`;
    const [first, second] = [template(slots, 'before'), template(slots, 'after')];
    const created = await cloud.call('member', 'POST', '/stacks', {
      stack_name: name,
      template: first,
    });
    expect(created.status).toBe(201);
    expect((await cloud.settled(name)).stack_status_reason).toContain('success');
    const path = new URL(created.location ?? '').pathname;
    const eventsNow = async () =>
      (await cloud.call('member', 'GET', `${path}/events`)).body.events as Json[];
    const update = async () => {
      const before = (await eventsNow()).length;
      await cloud.call('member', 'PUT', path, { template: second });
      expect((await cloud.settled(name)).stack_status_reason).toContain('success');
      return (await eventsNow()).slice(before).filter((event) => event.resource_name !== name);
    };

    const plan = await cloud.operators.plan(name, { template: second });
    const events = await update();
    const known = new Set(Object.keys(first.resources as Json));
    const effects = happened(events, known);
    for (const planned of plan)
      expect([planned.name, allowed(planned)]).toEqual([
        planned.name,
        expect.arrayContaining([effects[planned.name] ?? 'none']),
      ]);

    const replanned = await cloud.operators.plan(name, { template: second });
    expect(replanned.filter(({ effect }) => effect !== 'none')).toEqual([]);
    const before = cloud.services.changes.length;
    expect(await update()).toEqual([]);
    expect(cloud.services.changes.slice(before)).toEqual([]);
    await cloud.call('member', 'DELETE', path);
    await until(async () =>
      expect((await cloud.call('member', 'GET', `/stacks/${name}`)).status).toBe(404),
    );
  });
  // Shrinking a failure would take as long again.
  await fc.assert(property, { numRuns: pairs, endOnFailure: true });
  expect([...cloud.services.resources.keys()].filter((one) => /-\d+$/.test(one))).toEqual([]);
});
