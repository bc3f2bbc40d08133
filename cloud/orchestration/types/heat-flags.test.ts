/**
 * Every property is updated in place, replaces its resource or is immutable, as in Heat's schemas.
 * The golden file has all of Heat's types, so a new type is compared as soon as it is in `all.ts`.
 * To regenerate it: `python golden/read-heat-flags.py >golden/heat-flags.json`.
 */

import * as fs from 'node:fs';
import { expect, test } from 'vitest';
import { resourceTypes } from './all.ts';
import { lbaasV1Types } from './balancer/lbaas-v1.ts';
import type { ResourceType } from './type.ts';

type Flag = 'update_allowed' | 'immutable' | 'replace';

const golden = fs.readFileSync(`${import.meta.dirname}/golden/heat-flags.json`, 'utf8');
const heat = JSON.parse(golden).types as Record<string, Partial<Record<Flag, string[]>>>;

const redeployed = 'the deployment runs again in place';
const extension = 'an extension that Heat lacks';

/** Deliberate differences, by type and property, each with its reason. */
const differences: Readonly<Record<string, string>> = {
  'OS::Nova::Server admin_user': 'it is not used, so a change needs no new server',
  'AWS::EC2::Volume Tags': 'tags are metadata, which changes in place without harm',
  'OS::Heat::StructuredDeployment input_key': redeployed,
  'OS::Heat::StructuredDeployment input_values_validate': redeployed,
  'OS::Heat::StructuredDeploymentGroup input_key': redeployed,
  'OS::Heat::StructuredDeploymentGroup input_values_validate': redeployed,
  'OS::Heat::StructuredDeployments input_key': redeployed,
  'OS::Heat::StructuredDeployments input_values_validate': redeployed,
  'OS::Glance::Image is_public': 'the older name of visibility, which changes in place',
  'OS::Heat::AutoScalingGroup drain_seconds': extension,
  'OS::Heat::AutoScalingGroup hourly_price_max': extension,
  'OS::Heat::ScalingPolicy schedule': extension,
};

/** Includes former names, which Heat may still use. */
const namesOf = (type: ResourceType, name: string) => [
  name,
  ...(type.properties[name]?.formerly ?? []),
];

/** Types that are only empty placeholders in Heat, with their successors there. */
const successors: Readonly<Record<string, string>> = {
  'OS::Glance::Image': 'OS::Glance::WebImage',
};

function flagOf(type: ResourceType, name: string): Flag {
  const { immutable, updates } = type.properties[name] ?? {};
  if (immutable === true) return 'immutable';
  return updates === true && type.update !== undefined ? 'update_allowed' : 'replace';
}

function heatFlagOf(type: ResourceType, name: string): string | undefined {
  const flags = Object.entries(
    heat[successors[type.name] ?? type.name.replace('Neutron::LBaaS', 'Octavia')] ?? {},
  );
  const names = namesOf(type, name);
  return flags.find(([, all]) => names.some((one) => all.includes(one)))?.[0];
}

/** Heat has no schema left for LBaaS v1. */
const differing = [...resourceTypes.values()]
  .filter((type) => !lbaasV1Types.includes(type))
  .flatMap((type) =>
    Object.keys(type.properties)
      .map((name) => ({
        property: `${type.name} ${name}`,
        here: flagOf(type, name),
        heat: heatFlagOf(type, name),
      }))
      .filter((one) => one.here !== one.heat),
  );

test('properties update or replace as in Heat, except for the listed differences', () => {
  expect(differing.filter(({ property }) => !Object.hasOwn(differences, property))).toEqual([]);
  expect(differing.map(({ property }) => property).sort()).toEqual(Object.keys(differences).sort());
});

test('no difference replaces a resource that Heat would keep', () => {
  expect(differing.filter(({ here }) => here === 'replace')).toEqual([]);
});
