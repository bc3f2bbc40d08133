/** Reports missing requirements for servers before a server fails because of them. */

import type { LocalImages } from '#cloud/image';
import {
  canBuildGuest,
  guestAdvice,
  guestId,
  guestName,
  guestResource,
  isGuestBuilt,
} from '#cloud/image/guest-image';
import type { Networks } from '#cloud/network';
import { findNetworkObstacle, hasNetworkPrograms } from '#cloud/network/machine/requirements';
import { installAdvice } from '#common/system/distribution';
import { mayInstall } from '#common/system/packages';
import { hostSummaries } from '#compute-hooks';
import type { Operation, Operations } from '#core/operations';
import type { State } from '#core/state';
import type { MissingRequirement } from '#membership/status/cloud-status';
import type { ControlStatus } from '#membership/status/status-parts';
import { packagesResource } from '../../host/host-packages.ts';
import { isQemuMissing } from '../../host/hypervisor.ts';
import type { Settings } from '../../settings.ts';

export interface RequirementParts {
  readonly settings: Pick<Settings, 'compute' | 'network' | 'image'>;
  readonly images: Pick<LocalImages, 'find'>;
  readonly operations: Pick<Operations, 'findLatest'>;
  readonly networks: Pick<Networks, 'status'>;
}

export async function missingRequirementsOf({
  settings,
  images,
  operations,
  networks,
}: RequirementParts): Promise<MissingRequirement[]> {
  const missing: MissingRequirement[] = [];
  const { qemuProgram } = settings.compute;
  if (isQemuMissing(settings) && qemuProgram !== '')
    missing.push({
      what: 'servers',
      reason: `${qemuProgram} does not exist`,
      advice: 'correct the setting compute.qemuProgram',
      coming: false,
    });
  else if (isQemuMissing(settings))
    missing.push({
      what: 'servers',
      ...describePreparation({
        reason: 'QEMU is not installed',
        verb: 'installed',
        last: mayInstall() ? await operations.findLatest(packagesResource) : undefined,
        possible: mayInstall(),
        byHand: installAdvice('servers'),
      }),
    });
  const obstacle = settings.network.backend === 'auto' ? findNetworkObstacle() : undefined;
  if (obstacle !== undefined) missing.push({ what: 'networks', ...obstacle, coming: false });
  else if (settings.network.backend === 'auto' && !mayInstall() && !hasNetworkPrograms())
    missing.push({
      what: 'networks',
      reason: 'Open vSwitch and OVN are not installed',
      advice: installAdvice('networks'),
      coming: false,
    });
  else missing.push(...missingNetworkRequirements(networks));
  if (settings.image.guest && !isGuestBuilt() && (await images.find(guestId))?.status !== 'active')
    missing.push({
      what: `image ${guestName}`,
      ...describePreparation({
        reason: canBuildGuest()
          ? 'it is not built yet'
          : 'building it requires root on Debian or Ubuntu (x86-64)',
        verb: 'built',
        last: canBuildGuest() ? await operations.findLatest(guestResource) : undefined,
        possible: canBuildGuest(),
        byHand: guestAdvice,
      }),
    });
  return missing;
}

/** Networking that was needed and failed to start, with the network service's reason. */
export function missingNetworkRequirements(
  networks: RequirementParts['networks'],
): MissingRequirement[] {
  const status = networks.status();
  if (status.state !== 'missing') return [];
  const { reason, advice } = status;
  return [{ what: 'networks', reason, advice, coming: false }];
}

/** The accelerator of each compute host, and notes on what limits its servers. */
export async function hostStatus(state: State): Promise<Partial<ControlStatus>> {
  const hosts = await hostSummaries(state);
  const notes = hosts
    .filter(({ unlimited }) => unlimited !== null)
    .map(
      ({ name, unlimited }) =>
        `servers and network functions on ${name} have no CPU and memory limits: ${unlimited}`,
    );
  return {
    notes,
    // A missing QEMU is listed among the missing requirements instead.
    problems: hosts
      .filter(({ problem, accelerator }) => problem !== null && accelerator !== 'none')
      .map(({ name, problem }) => `host ${name} cannot start servers: ${problem}`),
    accelerators: Object.fromEntries(hosts.map(({ name, accelerator }) => [name, accelerator])),
  };
}

interface Preparation {
  readonly reason: string;
  readonly verb: 'installed' | 'built';
  readonly last: Operation | undefined;
  readonly possible: boolean;
  readonly byHand: string;
}

export function describePreparation({
  reason,
  verb,
  last,
  possible,
  byHand,
}: Preparation): Omit<MissingRequirement, 'what'> {
  if (last?.state === 'failed' || last?.state === 'cancelled')
    return {
      reason: `it could not be ${verb}: ${last.error?.message ?? `the operation was ${last.state}`}`,
      advice: 'the next start tries again',
      coming: false,
    };
  return possible
    ? { reason, advice: `it is being ${verb}: pileus operation list`, coming: true }
    : { reason, advice: byHand, coming: false };
}
