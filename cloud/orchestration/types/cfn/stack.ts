/** CloudFormation's nested stack, whose template is at a URL. */
import { problem } from '../../template/problem.ts';
import { at, isMap, textOf } from '../../template/value.ts';
import { convergeNested, nestedProgress, nestedStackActions } from '../heat/nested-actions.ts';
import { inPlace, integer, mandatory, map, text } from '../schema.ts';
import type { NestedStack, Resource, ResourceType } from '../type.ts';

async function nestedOf(resource: Resource): Promise<NestedStack> {
  const {
    TemplateURL: url = '',
    Parameters: parameters,
    TimeoutInMinutes: minutes,
  } = resource.properties;
  return {
    template: await resource.templateAt(textOf(url)),
    parameters: isMap(parameters) ? parameters : {},
    ...(minutes === undefined ? {} : { timeoutMins: Number(minutes) }),
  };
}

export const cfnStack: ResourceType = {
  name: 'AWS::CloudFormation::Stack',
  properties: {
    Parameters: map(undefined, inPlace),
    TemplateURL: text({ ...mandatory, ...inPlace }),
    TimeoutInMinutes: integer(inPlace),
  },
  attributes: {},
  ...nestedStackActions(async (resource) =>
    resource.progress.asked === undefined
      ? convergeNested(resource, await nestedOf(resource))
      : nestedProgress(resource),
  ),
  nestedStackAfterUpdate: nestedOf,
  reference: ({ stack, physicalName, id }) =>
    `arn:openstack:heat::${stack.projectId}:stacks/${physicalName}/${id}`,
  anyAttribute: true,
  attribute: async (resource, name) => {
    const [, output] = /^Outputs\.(.+)$/s.exec(name) ?? [];
    const value =
      output === undefined ? undefined : at(await resource.nested.outputs(output), output);
    if (value !== undefined) return value;
    throw problem(
      `The Referenced Attribute (${resource.name} ${name}) is incorrect.`,
      'template-attribute',
    );
  },
};
