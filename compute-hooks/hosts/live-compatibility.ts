/** Which hosts can be the destination of a live migration. */

import { isFailure } from '#common';
import type { ComputeCore } from '../core.ts';
import { incompatibility, recordedCpu } from '../drivers/compatibility.ts';
import type { DeviceLayout } from '../drivers/driver.ts';
import { refused } from '../failures.ts';
import type { HostRow, ServerRow } from '../tables.ts';
import { requireCapability } from './driver-choice.ts';
import { hostReport } from './host-views.ts';

/** Why the host cannot continue the guest; undefined if it can. */
export type DestinationCheck = (destination: HostRow) => string | undefined;

/** Calls the source host for the guest's CPU and machine type: use outside a transaction. */
export async function destinationCheck(
  core: ComputeCore,
  server: ServerRow,
): Promise<DestinationCheck> {
  await requireCapability(core.db, server, 'liveMigrate');
  const hardware = await hardwareOf(core, server);
  const source = await core.db
    .selectFrom('compute_host')
    .selectAll()
    .where('name', '=', server.host ?? '')
    .executeTakeFirstOrThrow();
  const cpu = recordedCpu(hardware);
  const sourceCpu = hostReport(source).cpu;
  return (destination) => {
    const { capabilities, problem, cpu: its } = hostReport(destination);
    if (problem) return problem;
    if (destination.type !== source.type)
      return `its hypervisor is ${destination.type}, and the server's is ${source.type}`;
    if (cpu !== undefined && capabilities !== undefined)
      return incompatibility(hardware, capabilities);
    // Only a host whose first driver is QEMU describes its CPU. Others need identical processors.
    const isPassedThrough = cpu === undefined || cpu.pmu;
    if (
      !isPassedThrough ||
      its.model !== sourceCpu.model ||
      its.accelerator !== sourceCpu.accelerator
    )
      return 'the CPUs cannot be compared, because a host does not report its CPU features';
    return capabilities && incompatibility(hardware, capabilities);
  };
}

async function hardwareOf(core: ComputeCore, { id, host }: ServerRow): Promise<DeviceLayout> {
  try {
    return await core.host(host).hypervisor.places(id);
  } catch (error) {
    if (isFailure(error, 'unreachable'))
      throw refused(`Compute service of ${host} is unavailable at this time.`);
    if (isFailure(error, 'conflict') || isFailure(error, 'closed'))
      throw refused(`Server ${id} is not running on host ${host}. Use a cold migration.`);
    throw error;
  }
}
