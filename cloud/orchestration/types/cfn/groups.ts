/** CloudFormation's scaling groups and policies, on top of the `OS::Heat` types. */
import { problem } from '../../template/problem.ts';
import { isList, isMap, mapsIn, textOf } from '../../template/value.ts';
import type { Value, ValueMap } from '../../template/value-types.ts';
import { nestedStackActions } from '../heat/nested-actions.ts';
import { autoScalingGroup, scalingPolicy } from '../heat/scaling.ts';
import {
  atLeast,
  inPlace,
  integer,
  list,
  lookupProperty,
  mandatory,
  map,
  oneOf,
  type Schema,
  text,
  unsupported,
} from '../schema.ts';
import { type Progress, type Resource, type ResourceType, waiting } from '../type.ts';
import { ec2Instance, noEquivalent, withoutUndefined } from './ec2.ts';
import { launchSpecOf, propertiesFromServer } from './launch-configuration.ts';

interface Group {
  readonly name: string;
  readonly properties: Schema;
  readonly policy: string;
  /** Metadata keys by which alarms find the members. */
  readonly tags: readonly string[];
  sizes(properties: ValueMap): ValueMap;
  readonly refuses?: NonNullable<ResourceType['propertyConflict']>;
}

const size = { ...inPlace, constraints: [{ range: { min: 0, max: 1_000 } }] };
const duration = 'PT(?:(\\d+)H)?(?:(\\d+)M)?(?:(\\d+)S)?';

const rollingUpdate = map({
  MaxBatchSize: integer({ default: 1, ...atLeast(1) }),
  MinInstancesInService: integer({ default: 0, ...atLeast(0) }),
  PauseTime: text({
    default: 'PT0S',
    constraints: [
      { allowed_pattern: duration, description: 'PauseTime must have the form PT#H#M#S' },
    ],
  }),
});

function rollingOf(policy: Value | undefined): ValueMap | undefined {
  if (!isMap(policy)) return undefined;
  const [, hours = 0, minutes = 0, seconds = 0] =
    new RegExp(duration).exec(textOf(policy.PauseTime ?? '')) ?? [];
  const pause = Number(hours) * 3_600 + Number(minutes) * 60 + Number(seconds);
  if (pause > 3_600) throw problem('Maximum PauseTime is 1 hour.');
  return withoutUndefined({
    max_batch_size: policy.MaxBatchSize,
    min_in_service: policy.MinInstancesInService,
    pause_time: pause,
  });
}

/** Looked up once for each group: its zone, and the server that its members copy. */
async function originOf(resource: Resource): Promise<ValueMap> {
  const { AvailabilityZones: listed, InstanceId: server } = resource.properties;
  const answer = await resource.get('compute', '/os-availability-zone');
  const zones = mapsIn(answer?.availabilityZoneInfo).map(({ zoneName }) => zoneName);
  return {
    // Heat ignores the list, so templates may name zones of other clouds.
    ...withoutUndefined({
      AvailabilityZone: (isList(listed) ? listed : []).find((one) => zones.includes(one)),
    }),
    ...(server === undefined ? {} : await propertiesFromServer(resource, server)),
  };
}

function memberOf(group: Group, resource: Resource): ValueMap {
  const {
    LaunchConfigurationName: name,
    VPCZoneIdentifier: subnets,
    Tags: tags,
  } = resource.properties;
  const launched = name === undefined ? undefined : launchSpecOf(resource, textOf(name));
  const isMetered = mapsIn(tags).some(({ Key: key = '' }) => textOf(key).startsWith('metering.'));
  const added = [...(isMetered ? [] : ['metering.groupname']), ...group.tags];
  const properties = {
    ...(isMap(resource.data.origin) ? resource.data.origin : {}),
    ...launched?.properties,
    ...withoutUndefined({ SubnetId: isList(subnets) ? subnets[0] : undefined }),
    Tags: [...mapsIn(tags), ...added.map((key) => ({ Key: key, Value: resource.id }))],
  };
  return withoutUndefined({
    type: ec2Instance.name,
    properties,
    metadata: launched?.metadata ?? undefined,
  });
}

/** The same resource with the properties of an `OS::Heat::AutoScalingGroup`. */
function asScalingGroup(group: Group, resource: Resource): Resource {
  const { properties, before, data, policy } = resource;
  const own = withoutUndefined({
    resource: memberOf(group, resource),
    rolling_updates: rollingOf(policy[group.policy]),
  });
  // After a failed update, each member may have the old or the new definition.
  const isSure = (before.LaunchConfigurationName ?? before.InstanceId) !== undefined;
  const former = withoutUndefined({
    ...group.sizes(before),
    resource: isSure ? data.resource : undefined,
  });
  return Object.create(resource, {
    properties: { value: { ...group.sizes(properties), ...own } },
    before: { value: Object.keys(before).length === 0 ? {} : former },
  }) as Resource;
}

async function settleGroup(group: Group, resource: Resource): Promise<Progress> {
  if (resource.data.origin === undefined)
    return waiting({ data: { origin: await originOf(resource) } });
  const scaling = asScalingGroup(group, resource);
  const result = await autoScalingGroup.create(scaling);
  const member = scaling.properties.resource ?? null;
  return result.done ? { ...result, data: { ...result.data, resource: member } } : result;
}

const groupType = (group: Group): ResourceType => ({
  name: group.name,
  properties: {
    AvailabilityZones: list(undefined, mandatory),
    LoadBalancerNames: list(
      undefined,
      unsupported('use OS::Heat::AutoScalingGroup with an OS::Octavia::PoolMember in each member'),
    ),
    Tags: list(map({ Key: text(mandatory), Value: text(mandatory) })),
    ...group.properties,
  },
  attributes: { InstanceList: 'The IP addresses of the members, separated by commas.' },
  policies: { [group.policy]: rollingUpdate },
  ...(group.refuses === undefined ? {} : { propertyConflict: group.refuses }),
  ...nestedStackActions((resource) => settleGroup(group, resource)),
  nestedStackAfterUpdate: async (resource) =>
    (await autoScalingGroup.nestedStackAfterUpdate?.(asScalingGroup(group, resource))) ?? {
      template: {},
      parameters: {},
    },
  asScaling: (properties, { resource = {} }) => ({ ...group.sizes(properties), resource }),
  attribute: async (resource) => {
    const outputs = await autoScalingGroup.attribute?.(resource, 'outputs_list', ['PublicIp']);
    const addresses = isMap(outputs) ? outputs.PublicIp : undefined;
    return (isList(addresses) ? addresses.map(textOf).join(',') : '') || null;
  },
});

export const instanceGroup = groupType({
  name: 'OS::Heat::InstanceGroup',
  policy: 'RollingUpdate',
  tags: [],
  properties: {
    LaunchConfigurationName: text({ ...mandatory, ...inPlace }),
    Size: integer({ ...mandatory, ...size }),
  },
  sizes: ({ Size: count }) => withoutUndefined({ min_size: count, max_size: count }),
});

const scalingSizes = (properties: ValueMap): ValueMap =>
  withoutUndefined({
    min_size: properties.MinSize,
    max_size: properties.MaxSize,
    desired_capacity: properties.DesiredCapacity,
    cooldown: properties.Cooldown,
  });

export const awsScalingGroup = groupType({
  name: 'AWS::AutoScaling::AutoScalingGroup',
  policy: 'AutoScalingRollingUpdate',
  tags: ['metering.AutoScalingGroupName'],
  properties: {
    Cooldown: integer(inPlace),
    DesiredCapacity: integer(size),
    HealthCheckGracePeriod: integer(noEquivalent),
    HealthCheckType: text(noEquivalent),
    InstanceId: lookupProperty('nova.server'),
    LaunchConfigurationName: text(inPlace),
    MaxSize: integer({ ...mandatory, ...inPlace, ...atLeast(0) }),
    MinSize: integer({ ...mandatory, ...size }),
    VPCZoneIdentifier: list(text(), {
      constraints: [{ length: { max: 1 }, description: 'VPCZoneIdentifier takes one subnet' }],
    }),
  },
  sizes: scalingSizes,
  refuses: (properties) =>
    (properties.InstanceId === undefined) === (properties.LaunchConfigurationName === undefined)
      ? "Either 'InstanceId' or 'LaunchConfigurationName' must be provided."
      : autoScalingGroup.propertyConflict?.(scalingSizes(properties)),
});

const adjustments: ValueMap = {
  ChangeInCapacity: 'change_in_capacity',
  ExactCapacity: 'exact_capacity',
  PercentChangeInCapacity: 'percent_change_in_capacity',
};

export const awsScalingPolicy: ResourceType = {
  ...scalingPolicy,
  name: 'AWS::AutoScaling::ScalingPolicy',
  properties: {
    AdjustmentType: oneOf(Object.keys(adjustments), { ...mandatory, ...inPlace }),
    AutoScalingGroupName: text(mandatory),
    Cooldown: integer(inPlace),
    MinAdjustmentStep: integer({ ...inPlace, ...atLeast(0) }),
    ScalingAdjustment: integer({ ...mandatory, ...inPlace }),
  },
  attributes: { AlarmUrl: 'The URL that an alarm signals.' },
  secret: { attribute: () => true, reference: true },
  propertyConflict: ({ AdjustmentType: type, MinAdjustmentStep: step }) =>
    step !== undefined && type !== 'PercentChangeInCapacity'
      ? 'MinAdjustmentStep property should only be specified for AdjustmentType with value PercentChangeInCapacity.'
      : undefined,
  reference: (resource) => resource.signalling().guestUrl,
  asScaling: (properties) =>
    withoutUndefined({
      adjustment_type: adjustments[textOf(properties.AdjustmentType ?? '')],
      auto_scaling_group_id: properties.AutoScalingGroupName,
      cooldown: properties.Cooldown,
      min_adjustment_step: properties.MinAdjustmentStep,
      scaling_adjustment: properties.ScalingAdjustment,
    }),
};
