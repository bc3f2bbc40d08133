/** The order of all steps, and their coverage of the client's options. */
import { installedCommands, splitArguments, untried } from '../../support/openstack-client.ts';
import { steps as networkVerbs } from '../network-verbs.ts';
import { common } from './common.ts';
import { aggregates, flavors, hosts, keys, groups as serverGroups } from './compute-kinds.ts';
import { identitySteps } from './identity-people.ts';
import { credentials, federation, services } from './identity-services.ts';
import { images } from './images.ts';
import { networks } from './networks.ts';
import { objects } from './objects.ts';
import { placement } from './placement.ts';
import { floating, groups, ports, routers, rules } from './ports.ts';
import { reasons } from './reasons.ts';
import { servers } from './servers.ts';
import { setupSteps } from './setup-steps.ts';
import { stacks } from './stacks.ts';
import type { Step } from './steps.ts';

export const allSteps: Readonly<Record<string, readonly Step[]>> = {
  ground: setupSteps,
  'domains, projects, users, groups, roles': identitySteps,
  'regions, services, endpoints, limits, policies': services,
  'credentials, trusts, consumers': credentials,
  federation,
  images,
  'containers and objects': objects,
  flavors,
  'key pairs': keys,
  'server groups': serverGroups,
  hosts,
  aggregates,
  servers,
  'networks, subnets, pools': networks,
  ports,
  routers,
  'floating addresses': floating,
  'security groups': groups,
  'rules and grants': rules,
  placement,
  stacks,
  'quotas, limits and projects': common,
};

/** openstack-volume.test.ts covers every option for volumes and secrets. */
export const testedGroups = [
  ...['common', 'compute.v2', 'identity.v3', 'image.v2', 'network.v2', 'neutronclient.v2'],
  ...['object_store.v1', 'orchestration.v1', 'placement.v1'],
].map((name) => `openstack.${name}`);

export interface Coverage {
  readonly options: number;
  readonly left: readonly { readonly what: string; readonly why: string | undefined }[];
}

/** Compares the installed client's options with those that the steps use. */
export async function coverage(): Promise<Coverage> {
  const commands = await installedCommands(testedGroups);
  const calls = [
    ...Object.values(allSteps).flatMap((steps) =>
      steps.map(({ command }) => splitArguments(command)),
    ),
    // All network commands, including those that are refused.
    ...networkVerbs.map(([command]) => splitArguments(command)),
  ];
  const left = untried(commands, calls).map((what) => ({
    what,
    why: reasons.find(({ which }) => which.test(what))?.why,
  }));
  return { options: Object.values(commands).flat().length, left };
}
