/** Servers: the compute API, the scheduler, and the drivers that run guests. */

export { computeMigrations } from '#core/schemas/compute/migrations/index';
export { type ComputeSettings, computeSettings } from '#core/schemas/compute/settings';
export type { HostForecast } from './availability/forecast.ts';
export { type HostLeases, recoverHost } from './availability/host-recovery.ts';
export { GuestShutdowns } from './availability/shutdowns.ts';
export type { ComputeCaller } from './caller.ts';
export type { ComputeHost } from './core.ts';
export { type ServerDisks, serverDisksOf } from './disk-access.ts';
export type { Hypervisor } from './drivers/driver.ts';
export { kvmProblem } from './drivers/qemu/probe.ts';
export { runningGuests } from './drivers/qemu/processes.ts';
export { countGuests, powerOffGuests } from './drivers/unmanaged-guests.ts';
export { type Compute, createCompute } from './hosts/compute-service.ts';
export { type EnrolledHost, type EnrolledHosts, enrolledHostsOf } from './hosts/enrolled-hosts.ts';
export { hostSummaries } from './hosts/hosts.ts';
export type { MeasuredServer } from './hosts/measured-servers.ts';
export type { DeploymentSource, GuestSignal, SignalHandler } from './metadata/signals.ts';
export type {
  HostNetwork,
  ServerPort,
  ServerPorts,
  ServerVolumes,
  ServiceCalls,
} from './neighbours.ts';
export { directMigration } from './remote/direct-migration.ts';
export { RemoteHypervisor } from './remote/remote-hypervisor.ts';
export { hypervisorCalls } from './remote/serve-hypervisor.ts';
export { currentServerUsage, serverNames } from './server-rows.ts';
