/** Machines, and what their loss would cause. */

import type { LossForecast } from '../cloud.ts';
import { cloudPath, type Plan } from '../cloud.ts';
import { call } from '../http.ts';

export interface MachineLoad {
  readonly name: string;
  readonly hostname: string;
  readonly memory_bytes: number;
  readonly times: readonly number[];
  readonly cpu_percent: readonly number[];
  readonly memory_used_bytes: readonly number[];
}

export const machineLoads = async (): Promise<readonly MachineLoad[]> =>
  (await call<{ machines: readonly MachineLoad[] }>(`${cloudPath}/load`)).machines;

export interface LogEntry {
  readonly time: string;
  readonly level: 'info' | 'warn' | 'error';
  readonly message: string;
}

export const recentLog = async (level: string): Promise<readonly LogEntry[]> =>
  (await call<{ entries: readonly LogEntry[] }>(`${cloudPath}/log?level=${level}`)).entries;

export const lossOf = (kind: 'devices' | 'zones', name: string): Promise<LossForecast> =>
  call(`${cloudPath}/${kind}/${name}/if-lost`);

export const startMaintenance = (
  name: string,
  reason: string,
  leave_servers: boolean,
): Promise<unknown> =>
  call(`${cloudPath}/machines/${name}/maintenance`, {
    method: 'PUT',
    body: { leave_servers, ...(reason && { reason }) },
    mayBeRefused: true,
  });

export const endMaintenance = (name: string): Promise<unknown> =>
  call(`${cloudPath}/machines/${name}/maintenance`, { method: 'DELETE' });

export const removeMachine = (
  name: string,
  { force, keepSecrets }: Record<'force' | 'keepSecrets', boolean>,
): Promise<unknown> =>
  call(`${cloudPath}/nodes/${name}?force=${force}&keep_secrets=${keepSecrets}`, {
    method: 'DELETE',
    mayBeRefused: true,
  });

export async function joinPlanOf(device_bytes: readonly number[]): Promise<Plan> {
  const options = { method: 'POST', body: { device_bytes }, mayBeRefused: true } as const;
  return (await call<{ plan: Plan }>(`${cloudPath}/ring/plan-join`, options)).plan;
}

export const invite = (): Promise<{ readonly token: string; readonly expires: string }> =>
  call(`${cloudPath}/invitations`, { method: 'POST', body: { machines: 1 }, mayBeRefused: true });
