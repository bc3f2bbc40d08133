/** `OS::Heat::ResourceChain` and `OS::Heat::Delay`. */
import { at, isList, textOf } from '../../template/value.ts';
import { atLeast, boolean, inPlace, list, mandatory, map, number, oneOf } from '../schema.ts';
import { done, type Resource, type ResourceType, waiting } from '../type.ts';
import { groupOf } from './stacks.ts';

const chain = groupOf({
  name: 'OS::Heat::ResourceChain',
  attributes: {
    attributes: 'A map of resource names to the specified attribute of each individual resource.',
    refs: 'A list of resource IDs for the resources in the chain.',
  },
  properties: {
    concurrent: boolean({ default: false }),
    resource_properties: map(),
    resources: list(undefined, { ...mandatory, ...inPlace }),
  },
  members: ({ resources, concurrent, resource_properties: properties = {} }) =>
    Object.fromEntries(
      (isList(resources) ? resources : []).map((type, index) => [
        String(index),
        {
          type,
          properties,
          ...(index > 0 && concurrent !== true ? { depends_on: String(index - 1) } : {}),
        },
      ]),
    ),
  attributeOf: (name) => name,
});

/** Attributes are lists in the order of the chain. */
export const resourceChain: ResourceType = {
  ...chain,
  attribute: async (resource, name, path) => {
    const references = await resource.nested.references();
    const names = Object.keys(references).sort((one, other) => Number(one) - Number(other));
    if (name === 'refs') return names.map((one) => references[one] ?? null);
    const attribute = name === 'attributes' ? textOf(path[0] ?? '') : name;
    const values = await Promise.all(
      names.map((one) => resource.nested.attribute(one, [attribute])),
    );
    return name === 'attributes'
      ? { [attribute]: Object.fromEntries(names.map((one, index) => [one, values[index] ?? null])) }
      : values;
  },
};

const actions = ['CREATE', 'DELETE', 'SUSPEND', 'RESUME'];

/** The jitter is deterministic, so that every pass computes the same delay. */
function pauseMs(resource: Resource): number {
  const of = (name: string) => Number(at(resource.properties, name) ?? 0);
  const chance = resource.secretBytes('delay', 4).readUInt32BE(0) / 2 ** 32;
  return (of('min_wait') + chance * of('max_jitter') * of('jitter_multiplier')) * 1_000;
}

const wait = (action: string) => async (resource: Resource) => {
  const physicalId = resource.physicalName;
  const applies = at(resource.properties, 'actions');
  const isMeant = isList(applies) && applies.includes(action);
  return isMeant && resource.nowMs - resource.begunMs < pauseMs(resource)
    ? waiting({ physicalId })
    : done({ physicalId });
};

export const delay: ResourceType = {
  name: 'OS::Heat::Delay',
  properties: {
    actions: list(oneOf(actions), { ...inPlace, default: ['CREATE'] }),
    jitter_multiplier: number({ ...inPlace, ...atLeast(0), default: 1 }),
    max_jitter: number({ ...inPlace, ...atLeast(0), default: 0 }),
    min_wait: number({ ...inPlace, ...atLeast(0), default: 0 }),
  },
  attributes: {},
  create: wait('CREATE'),
  update: async () => done(),
  remove: wait('DELETE'),
  suspend: wait('SUSPEND'),
  resume: wait('RESUME'),
};
