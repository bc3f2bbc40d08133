/** Maintenance and rolling upgrades in the cluster record (docs/formats/cluster-record.md). */

import { Failure } from '#common/failure';
import { advice } from '../advice/advice.ts';
import type { MaintenanceStatus, Release, UpgradeReport } from '../call-types.ts';
import type { MachineKind } from '../status/machine-types.ts';

export interface MaintenanceEntry extends Omit<MaintenanceStatus, 'pending'> {
  readonly machine: string;
  readonly kind: MachineKind;
  readonly leaveServers: boolean;
}

export interface UpgradeRequest {
  /** Random, and new each time that the command is typed. */
  readonly attempt: string;
  /** A digest of program and settings. A failed upgrade continues only with the same target. */
  readonly target: string;
  /** Null restarts the program that is installed. */
  readonly release: Release | null;
  readonly allowDowntime: boolean;
  readonly timeoutS: number;
}

export interface UpgradeEntry
  extends UpgradeRequest,
    Pick<UpgradeReport, 'state' | 'done' | 'remaining' | 'step'> {
  /** When the step began. Stored, so that a controller that keeps restarting still times out. */
  readonly sinceUs?: number;
  /** The current member's launch ID before its restart. */
  readonly launch?: string;
  /** The cloud's problems before the upgrade, which do not stop the upgrade. */
  readonly knownProblems: readonly string[];
  /**
   * The version that listed the known problems, because releases word and find problems
   * differently.
   */
  readonly knownTo?: string;
  readonly failure?: string;
}

interface Values {
  get(key: string): unknown;
}

export const maintenanceKey = 'maintenance';
export const upgradeKey = 'rolling-upgrade';

// The record has a checksum, and only this module writes these values.
export const findMaintenance = (shared: Values): MaintenanceEntry | undefined =>
  shared.get(maintenanceKey) as MaintenanceEntry | undefined;
export const findUpgrade = (shared: Values): UpgradeEntry | undefined =>
  shared.get(upgradeKey) as UpgradeEntry | undefined;

/**
 * The machine that is about to stop, or has stopped. It gives up the virtual IP, fails the load
 * balancer's health check, and is not drained.
 */
export function findOutOfService(shared: Values): string | undefined {
  const upgrade = findUpgrade(shared);
  if (upgrade?.state !== 'running') return findMaintenance(shared)?.machine;
  return ['check', 'verify'].includes(upgrade.step) ? undefined : upgrade.remaining[0];
}

/** Invariant: at most one machine is out of service, so a single-loss forecast is enough. */
export function refuseOtherWork(shared: Values): void {
  const { machine } = findMaintenance(shared) ?? {};
  if (machine !== undefined) {
    const message = `Machine ${machine} is in maintenance. Remedy: ${advice('end-maintenance', { machine })}`;
    throw new Failure('conflict', 'in-maintenance', message);
  }
  if (findUpgrade(shared)?.state !== 'running') return;
  const message =
    'A rolling upgrade or restart is in progress. Wait for it, or run pileus upgrade --abort';
  throw new Failure('conflict', 'upgrade-running', message);
}
