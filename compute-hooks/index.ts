/** Servers: the compute API, the scheduler, and the drivers that run guests. */
export { type ServerDisks, serverDisksOf } from './belonging.ts';
export type { ComputeCaller } from './caller.ts';
export type { ComputeHost } from './core.ts';
export type { Hypervisor } from './drivers/driver.ts';
export { FakeHypervisor } from './drivers/fake.ts';
export { kvmProblem } from './drivers/qemu/probe.ts';
export { powerOffGuests, runningGuests } from './drivers/qemu/processes.ts';
export { type Compute, type ComputeOptions, createCompute } from './hosts/compute-service.ts';
export { hostSummaries } from './hosts/hosts.ts';
export type { MeasuredServer } from './hosts/measured-servers.ts';
export { type Member, type Members, membersOf } from './hosts/members.ts';
export { computeMigrations } from './migrations/index.ts';
export type {
  BootImages,
  DiskEngine,
  HostNetwork,
  ServerPort,
  ServerPorts,
  ServerVolumes,
  ServiceCalls,
} from './neighbours.ts';
export { RemoteHypervisor } from './remote/remote-hypervisor.ts';
export { hypervisorCalls } from './remote/serve-hypervisor.ts';
export { type ComputeSettings, computeSettings } from './settings.ts';

/** QEMU's driver is loaded only where guests run. */
export const loadQemu = () => import('./drivers/qemu/qemu.ts');
export type { DeploymentsFor, GuestSignal } from './metadata/signals.ts';
export { serversNow } from './server-rows.ts';
