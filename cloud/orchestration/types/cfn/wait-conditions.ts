/** CloudFormation's conditions: their handle is an address, to which guests send what has come of their work. */
import { isMap, textOf, type Value, type ValueMap } from '../../template/value.ts';
import { waitCondition, waitConditionHandle } from '../heat/wait-conditions.ts';
import { inPlace, integer, needed, text } from '../schema.ts';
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
  reference: (thing) => thing.signalling().guestUrl,
  signal: (data, details) =>
    waitConditionHandle.signal?.(data, plainly(details)) ?? { data, reason: '' },
});

export const cfnHandle = handle('AWS::CloudFormation::WaitConditionHandle');

/** A new one at each update, which has to be signalled again. */
export const updateHandle: ResourceType = {
  ...handle('OS::Heat::UpdateWaitConditionHandle'),
  isRenewed: true,
};

/** In the names of the other. The handle's address ends in its token, which names the resource. */
function asCondition(thing: Resource): Resource {
  const { Handle: url = '', Timeout: timeout = null, Count: count = 1 } = thing.properties;
  const [, id = ''] = textOf(url)
    .slice(textOf(url).lastIndexOf('/') + 1)
    .split('.')
    .slice(1);
  const properties: ValueMap = { handle: id, timeout, count };
  return Object.create(thing, { properties: { value: properties } }) as Resource;
}

export const cfnCondition: ResourceType = {
  name: 'AWS::CloudFormation::WaitCondition',
  properties: {
    Count: integer({ ...inPlace, default: 1, constraints: [{ range: { min: 1 } }] }),
    Handle: text(needed),
    Timeout: integer({ ...needed, constraints: [{ range: { min: 1, max: 43_200 } }] }),
  },
  attributes: {
    Data: 'JSON serialized dict containing data associated with wait condition signals sent to the handle.',
  },
  create: (thing) => waitCondition.create(asCondition(thing)),
  update: (thing) => waitCondition.create(asCondition(thing)),
  remove: waitCondition.remove,
  attribute: async (thing) =>
    (await waitCondition.attribute?.(asCondition(thing), 'data', [])) ?? null,
};
