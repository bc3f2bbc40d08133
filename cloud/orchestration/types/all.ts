/** The table of all built-in resource types. */

import { alarmTypes } from './alarm/alarms.ts';
import { lbaasV1Types } from './balancer/lbaas-v1.ts';
import { octaviaTypes } from './balancer/octavia.ts';
import {
  ec2Address,
  ec2AddressAssociation,
  ec2Instance,
  ec2SecurityGroup,
  ec2Volume,
  ec2VolumeAttachment,
} from './cfn/ec2.ts';
import { awsScalingGroup, awsScalingPolicy, instanceGroup } from './cfn/groups.ts';
import { iamAccessKey, iamUser } from './cfn/iam.ts';
import { launchConfiguration } from './cfn/launch-configuration.ts';
import { networkInterface } from './cfn/network-interface.ts';
import { cfnStack } from './cfn/stack.ts';
import { vpcTypes } from './cfn/vpc.ts';
import { cfnCondition, cfnHandle, updateHandle } from './cfn/wait-conditions.ts';
import { hostAggregate } from './compute/aggregate.ts';
import { keyPair, serverGroup } from './compute/keys-and-groups.ts';
import { server } from './compute/server.ts';
import { encryptedVolumeType, flavor, subnetPool, volumeType } from './flavors-and-pools.ts';
import { delay, resourceChain } from './heat/chains.ts';
import {
  cloudConfig,
  multipartMime,
  softwareComponent,
  softwareConfig,
  structuredConfig,
} from './heat/configs.ts';
import {
  softwareDeployment,
  softwareDeploymentGroup,
  structuredDeployment,
  structuredDeploymentGroup,
} from './heat/deployments.ts';
import { autoScalingGroup, scalingPolicy } from './heat/scaling.ts';
import { resourceGroup, stack } from './heat/stacks.ts';
import { none, randomString, testResource, value } from './heat/values.ts';
import { waitCondition, waitConditionHandle } from './heat/wait-conditions.ts';
import { group, project, role, user } from './identity/accounts.ts';
import { domain, endpoint, groupRoles, region, service, userRoles } from './identity/catalog.ts';
import { glanceImage, webImage } from './image/images.ts';
import { novaFloatingIp, novaFloatingIpAssociation, routerGateway } from './network/deprecated.ts';
import { firewallTypes } from './network/firewalls.ts';
import { net, router, routerInterface, subnet } from './network/networks.ts';
import { portForward } from './network/port-forward.ts';
import {
  floatingIp,
  floatingIpAssociation,
  port,
  securityGroup,
  securityGroupRule,
} from './network/ports.ts';
import { qosPolicy, qosRules } from './network/qos.ts';
import { extraRoute, extraRouteSet } from './network/routes.ts';
import { addressScope, providerNet, rbacPolicy, trunk } from './network/shared.ts';
import { tapTypes } from './network/taps.ts';
import { vpnTypes } from './network/vpn.ts';
import { bucket, container } from './object/containers.ts';
import { swiftSignal, swiftSignalHandle } from './object/signals.ts';
import { quotaTypes } from './quotas.ts';
import { secretContainers } from './secret/containers.ts';
import { order } from './secret/orders.ts';
import { secret } from './secret/secrets.ts';
import type { ResourceType } from './type.ts';
import { qosAssociation, qosSpecs } from './volume/qos-specs.ts';
import { volume, volumeAttachment } from './volume/volumes.ts';

const all: readonly ResourceType[] = [
  ...[server, keyPair, serverGroup, volume, volumeAttachment, webImage, glanceImage, secret],
  ...[net, subnet, router, routerInterface, port, providerNet, trunk],
  ...[securityGroup, securityGroupRule, floatingIp, floatingIpAssociation],
  ...firewallTypes,
  ...tapTypes,
  ...vpnTypes,
  ...[extraRoute, extraRouteSet, addressScope, rbacPolicy, qosPolicy, ...qosRules],
  ...[value, none, randomString, testResource, stack, resourceGroup, resourceChain, delay],
  ...[flavor, volumeType, encryptedVolumeType, subnetPool, project, user, group, role],
  ...[domain, region, service, endpoint, userRoles, groupRoles],
  ...[routerGateway, novaFloatingIp, novaFloatingIpAssociation],
  ...[softwareConfig, structuredConfig, softwareComponent, cloudConfig, multipartMime],
  ...[softwareDeployment, softwareDeploymentGroup],
  ...[structuredDeployment, structuredDeploymentGroup],
  ...[autoScalingGroup, scalingPolicy, ec2Instance, ec2SecurityGroup],
  ...[ec2Volume, ec2VolumeAttachment, ec2Address, ec2AddressAssociation, iamUser, iamAccessKey],
  ...[launchConfiguration, instanceGroup, awsScalingGroup, awsScalingPolicy],
  ...[container, bucket, swiftSignalHandle, swiftSignal, hostAggregate, ...quotaTypes],
  ...[cfnStack, ...vpcTypes, networkInterface, portForward, qosSpecs, qosAssociation],
  ...[...secretContainers, order],
  ...alarmTypes,
  ...octaviaTypes,
  ...lbaasV1Types,
  ...[waitCondition, waitConditionHandle, updateHandle, cfnCondition, cfnHandle],
];

/** Deprecated names that older templates use. */
const aliases: readonly ResourceType[] = [
  { ...softwareDeploymentGroup, name: 'OS::Heat::SoftwareDeployments' },
  { ...structuredDeploymentGroup, name: 'OS::Heat::StructuredDeployments' },
];

export const resourceTypes: ReadonlyMap<string, ResourceType> = new Map(
  [...all, ...aliases].map((type) => [type.name, type]),
);
