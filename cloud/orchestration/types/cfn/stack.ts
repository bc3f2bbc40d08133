/** CloudFormation's nested stack, whose template is at a URL. */
import { problem } from '../../template/problem.ts';
import { at, isMap, textOf } from '../../template/value.ts';
import { settle, settled, stackActs } from '../heat/within.ts';
import { inPlace, integer, map, needed, text } from '../schema.ts';
import type { NestedStack, Resource, ResourceType } from '../type.ts';

async function nestedOf(thing: Resource): Promise<NestedStack> {
  const { TemplateURL: url = '', Parameters: given, TimeoutInMinutes: minutes } = thing.properties;
  return {
    template: await thing.templateAt(textOf(url)),
    parameters: isMap(given) ? given : {},
    ...(minutes === undefined ? {} : { timeoutMins: Number(minutes) }),
  };
}

export const cfnStack: ResourceType = {
  name: 'AWS::CloudFormation::Stack',
  properties: {
    Parameters: map(undefined, inPlace),
    TemplateURL: text({ ...needed, ...inPlace }),
    TimeoutInMinutes: integer(inPlace),
  },
  attributes: {},
  ...stackActs(async (thing) =>
    thing.progress.asked === undefined ? settle(thing, await nestedOf(thing)) : settled(thing),
  ),
  withinAfter: nestedOf,
  reference: ({ stack, physicalName, id }) =>
    `arn:openstack:heat::${stack.projectId}:stacks/${physicalName}/${id}`,
  anyAttribute: true,
  attribute: async (thing, name) => {
    const [, output] = /^Outputs\.(.+)$/s.exec(name) ?? [];
    const value = output === undefined ? undefined : at(await thing.nested.outputs(output), output);
    if (value !== undefined) return value;
    throw problem(
      `The Referenced Attribute (${thing.name} ${name}) is incorrect.`,
      'template-attribute',
    );
  },
};
