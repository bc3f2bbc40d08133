/** A project's limits: by the options of `pileus quota set`, or by the names of `quota show`. */
import { badInput } from '#common/input/bad-input';
import type { ProjectPage } from '#core/control/calls/tenant-call-table';
import { gibLimit, resources } from '../../commands/buckets/quota.ts';
import { attempt, type Form, mapOf, mistakesMax } from './forms.ts';
import { bandwidth, formatSize, limit, numberLimit, requestRate, sizeLimit } from './values.ts';

type Limit = number | 'default';
/** By the key in the file. -1 stands for no limit. */
export type Quotas = ReadonlyMap<string, Limit>;

const resourceByKey = new Map<string, string>(Object.entries(resources));
const keyByResource = new Map([...resourceByKey].map(([key, resource]) => [resource, key]));

const forms = new Map([
  ['objectBytes', sizeLimit],
  ['requests', requestRate],
  ['bandwidth', bandwidth],
  ['volumeBytes', limit(gibLimit, (gib) => formatSize(gib * 2 ** 30))],
]);

export const resourceOf = (key: string): string => resourceByKey.get(key) ?? key;

export function limitForm(key: string): Form<Limit> {
  const form = forms.get(key) ?? numberLimit;
  return {
    schema: form.schema,
    read: (node, reading) =>
      node.kind === 'text' && node.text === 'default' ? 'default' : form.read(node, reading),
    write: (value) => (value === 'default' ? value : form.write(value)),
  };
}

function checkKey(key: string): void {
  if (keyByResource.has(key)) throw badInput(`this quota is written ${keyByResource.get(key)}`);
  if (resourceByKey.has(key) || /^[a-z-]+\.\S/.test(key)) return;
  throw badInput(
    `this is no quota. Use ${[...resourceByKey.keys()].join(', ')}, or a name that \`pileus quota show\` lists, such as volume.snapshots`,
  );
}

const nodes = mapOf(checkKey, { schema: {}, read: (node) => node, write: (node) => node });

export const quotas: Form<Quotas> = {
  schema: {
    type: ['object', 'null'],
    properties: Object.fromEntries(
      [...resourceByKey].map(([key, description]) => [key, { description, ...numberLimit.schema }]),
    ),
    patternProperties: { '^[a-z-]+\\.': numberLimit.schema },
    additionalProperties: false,
  },
  read: (node, reading) => {
    const limits = new Map<string, Limit>();
    if (node.kind === 'map') reading.lines.set(limits, node.entries);
    for (const [key, one] of nodes.read(node, reading))
      if (reading.mistakes.length < mistakesMax)
        attempt(reading, one.line, () => limits.set(key, limitForm(key).read(one, reading)), key);
    return limits;
  },
  write: (limits) =>
    limits.size === 0
      ? undefined
      : new Map([...limits].map(([key, value]) => [key, limitForm(key).write(value)])),
};

/** Only the quotas that differ from their defaults. */
export function quotasOf(
  limits: ProjectPage['defaults'],
  defaults: ProjectPage['defaults'],
): Quotas {
  const own = Object.entries(limits).filter(
    ([resource, value]) => Object.hasOwn(defaults, resource) && value !== defaults[resource],
  );
  const named = own.map(([one, value]) => [keyByResource.get(one) ?? one, value ?? -1] as const);
  return new Map(named.sort(([one], [other]) => (one < other ? -1 : 1)));
}
