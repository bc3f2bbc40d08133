/** The kinds of server that this cloud can run, and the images and flavors of each. */

import { callCompute, type Flavor, type Server } from '../../api/compute.ts';
import type { Image } from '../../api/images.ts';
import { currentSession } from '../../api/session.ts';
import { Collection, type Named } from '../../live/collection.ts';

interface HypervisorType {
  readonly driver: string;
  readonly types: readonly string[];
  readonly capabilities: readonly string[];
}

export type ServerKind = HypervisorType & Named;

export const serverKinds = new Collection<ServerKind>(async () => {
  const answer = await callCompute<{ hypervisor_types: readonly HypervisorType[] }>(
    'GET',
    '/os-hypervisor-types',
  );
  return answer.hypervisor_types.map((kind) => ({
    ...kind,
    id: `${kind.driver} ${kind.types[0]}`,
    name: kind.driver,
  }));
});

const hasType = ({ driver, types }: ServerKind, type: string | undefined): boolean =>
  !type || [driver, ...types].includes(type.replace(/^s==\s*/, '').toLowerCase());

export function takesImage(kind: ServerKind, image: Image): boolean {
  const type = image.img_hv_type ?? image.hypervisor_type;
  const isContainer = image.container_format === 'docker' || type === 'lxc';
  return isContainer === (kind.driver === 'container') && hasType(kind, type);
}

export const takesFlavor = (kind: ServerKind, { extra_specs: specs = {} }: Flavor): boolean =>
  (specs['resources:VCPU'] === '0') === (kind.driver === 'baremetal') &&
  hasType(kind, specs['capabilities:hypervisor_type']);

export const can = (server: Server, capability: string): boolean =>
  server['pileus:capabilities']?.includes(capability) !== false;

/** Administrators can change a locked server. */
export const isLockedOut = (server: Server): boolean =>
  server.locked && !currentSession.value?.roles.includes('admin');

export const takesVolumes = (server: Server): boolean =>
  ['ACTIVE', 'SHUTOFF', 'PAUSED', 'VERIFY_RESIZE', 'SHELVED', 'SHELVED_OFFLOADED'].includes(
    server.status,
  ) &&
  can(server, 'attachVolume') &&
  !isLockedOut(server);

/** No disk can shrink, and a server cannot become bare metal. */
export const canResizeTo = ({ flavor: own, image }: Server, to: Flavor): boolean =>
  to.name !== own.original_name &&
  to.extra_specs?.['resources:VCPU'] !== '0' &&
  (to.disk >= own.disk || (to.disk === 0 && image === '')) &&
  (to['OS-FLV-EXT-DATA:ephemeral'] ?? 0) >= own.ephemeral;
