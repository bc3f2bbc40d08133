/** CloudFormation's wait conditions. A handle is a URL to which guests send their result. */
import { isMap, textOf } from '../../template/value.ts';
import type { Value, ValueMap } from '../../template/value-types.ts';
import { waitCondition, waitConditionHandle } from '../heat/wait-conditions.ts';
import { inPlace, integer, mandatory, text } from '../schema.ts';
import type { Resource, ResourceType } from '../type.ts';

const names: Readonly<Record<string, string>> = {
  Status: 'status',
  Reason: 'reason',
  Data: 'data',
  UniqueId: 'id',
};

const plainly = (details: Value): Value =>
  isMap(details)
    ? Object.fromEntries(
        Object.entries(details).map(([name, value]) => [names[name] ?? name, value]),
      )
    : details;

const handle = (name: string): ResourceType => ({
  name,
  properties: {},
  attributes: {},
  secret: { reference: true },
  create: waitConditionHandle.create,
  remove: waitConditionHandle.remove,
  reference: (resource) => resource.signalling().guestUrl,
  signal: (data, details) =>
    waitConditionHandle.signal?.(data, plainly(details)) ?? { data, reason: '' },
});

export const cfnHandle = handle('AWS::CloudFormation::WaitConditionHandle');

/** Replaced at each update, so it must be signaled again. */
export const updateHandle: ResourceType = {
  ...handle('OS::Heat::UpdateWaitConditionHandle'),
  isRenewed: true,
};

/** Maps to `OS::Heat::WaitCondition`. The handle's URL ends in a token with the resource's id. */
function asCondition(resource: Resource): Resource {
  const { Handle: url = '', Timeout: timeout = null, Count: count = 1 } = resource.properties;
  const [, id = ''] = textOf(url)
    .slice(textOf(url).lastIndexOf('/') + 1)
    .split('.')
    .slice(1);
  const properties: ValueMap = { handle: id, timeout, count };
  return Object.create(resource, { properties: { value: properties } }) as Resource;
}

export const cfnCondition: ResourceType = {
  name: 'AWS::CloudFormation::WaitCondition',
  properties: {
    Count: integer({ ...inPlace, default: 1, constraints: [{ range: { min: 1 } }] }),
    Handle: text(mandatory),
    Timeout: integer({ ...mandatory, constraints: [{ range: { min: 1, max: 43_200 } }] }),
  },
  attributes: {
    Data: 'JSON serialized dict containing data associated with wait condition signals sent to the handle.',
  },
  create: (resource) => waitCondition.create(asCondition(resource)),
  update: (resource) => waitCondition.create(asCondition(resource)),
  remove: waitCondition.remove,
  attribute: async (resource) =>
    (await waitCondition.attribute?.(asCondition(resource), 'data', [])) ?? null,
};
