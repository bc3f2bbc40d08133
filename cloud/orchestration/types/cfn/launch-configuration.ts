/** Launch configurations. They exist only in their stack, where groups find them by reference. */
import { createHash } from 'node:crypto';
import { problem } from '../../template/problem.ts';
import { isEqual, isMap, jsonOf, mapsIn, textOf } from '../../template/value.ts';
import type { Value, ValueMap } from '../../template/value-types.ts';
import { resourceNotFoundFailure } from '../entity.ts';
import { list, lookupProperty, mandatory, map, text } from '../schema.ts';
import { done, type Resource, type ResourceType } from '../type.ts';
import { blockDeviceMappings, noEquivalent, withoutUndefined } from './ec2.ts';

export async function propertiesFromServer(resource: Resource, id: Value): Promise<ValueMap> {
  const path = `/servers/${encodeURIComponent(textOf(id))}`;
  const server = (await resource.get('compute', path))?.server;
  if (!isMap(server)) throw resourceNotFoundFailure(`server ${textOf(id)}`);
  const { image, flavor, key_name: key, security_groups: groups } = server;
  return withoutUndefined({
    ImageId: isMap(image) ? image.id : undefined,
    InstanceType: isMap(flavor) ? flavor.id : undefined,
    KeyName: key || undefined,
    SecurityGroups: [...new Set(mapsIn(groups).map(({ name = '' }) => name))],
  });
}

export const launchConfiguration: ResourceType = {
  name: 'AWS::AutoScaling::LaunchConfiguration',
  properties: {
    BlockDeviceMappings: blockDeviceMappings,
    ImageId: lookupProperty('glance.image'),
    InstanceId: lookupProperty('nova.server'),
    InstanceType: lookupProperty('nova.flavor'),
    KernelId: text(noEquivalent),
    KeyName: lookupProperty('nova.keypair'),
    NovaSchedulerHints: list(map({ Key: text(mandatory), Value: text(mandatory) })),
    RamDiskId: text(noEquivalent),
    SecurityGroups: list(),
    UserData: text(),
  },
  attributes: {},
  propertyConflict: ({ InstanceId: server, ImageId: image, InstanceType: flavor }) =>
    server || (image && flavor)
      ? undefined
      : 'If without InstanceId, ImageId and InstanceType are required.',
  create: async (resource) => {
    const { InstanceId: server } = resource.properties;
    const inherited = server === undefined ? {} : await propertiesFromServer(resource, server);
    return done({ physicalId: resource.physicalName, data: { inherited } });
  },
  remove: async () => done(),
  // The reference changes with the metadata, so that groups update their members.
  reference: ({ physicalId = '', metadata }) =>
    metadata === null || isEqual(metadata, {})
      ? physicalId
      : `${physicalId}@${createHash('sha256').update(jsonOf(metadata)).digest('hex').slice(0, 8)}`,
};

export function launchSpecOf(resource: Resource, reference: string) {
  const configuration = resource
    .othersWith(reference.replace(/@[0-9a-f]{8}$/, ''))
    .find(({ type }) => type === launchConfiguration.name);
  if (configuration === undefined)
    throw problem(
      `LaunchConfigurationName (${reference}) reference can not be found. Use Ref or get_resource of a launch configuration in this stack.`,
    );
  const { properties, data, metadata } = configuration;
  const { InstanceId: _server, KernelId: _kernel, RamDiskId: _ramDisk, ...own } = properties;
  return { properties: { ...(isMap(data.inherited) ? data.inherited : {}), ...own }, metadata };
}
