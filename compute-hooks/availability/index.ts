/** The compute exports for a member's data plane, without the API and the database. */
export { containerDriver, type DriverDetails, qemuDriver } from '../drivers/capabilities.ts';
export type { Hypervisor } from '../drivers/driver.ts';
export { type OfferedDriver, openDriverSet } from '../drivers/driver-set.ts';
export { FakeHypervisor } from '../drivers/fake.ts';
export { libvirtDriver } from '../drivers/libvirt/describe.ts';
export { withInstalledUefi } from '../drivers/qemu/uefi.ts';
export { directMigrationCalls, type MemoryStreams } from '../remote/direct-migration.ts';
export { hypervisorCalls } from '../remote/serve-hypervisor.ts';
export type { HostLeases } from './host-recovery.ts';
export { LeaseHolder } from './lease-holder.ts';
export { LeaseMonitor } from './lease-monitor.ts';
export { type Lease, leaseStore } from './lease-store.ts';
export { ProcessGuard } from './process-guard.ts';
export { GuestShutdowns } from './shutdowns.ts';

/** QEMU's driver is loaded only where guests run. */
export const loadQemu = () => import('../drivers/qemu/qemu.ts');
export const loadContainers = () => import('../drivers/container/containers.ts');
export const loadLibvirt = () => import('../drivers/libvirt/open-libvirt.ts');
