/** The data plane's client of the control plane. Each call sets how long it waits for a restart. */

import type { Clock, ProcessContext } from '#common';
import { isFailure, unlessLate } from '#common';
import { about, type ControlStatus, joinStatus } from '#membership/status/status-parts';
import { batchAccountChanges } from '../interfaces/account-changes.ts';
import { controlWaitMs } from '../interfaces/api-listener.ts';
import type { ControlPlane } from '../interfaces/plane-interfaces.ts';
import type { ControlPlaneSupervisor } from './control-supervisor.ts';
import { passHost } from './host-connections.ts';

/** For `status`, `/health` and `/metrics`, which must answer when the control plane does not. */
const reportMsMax = 5_000;

export function remoteControlPlane(
  child: ControlPlaneSupervisor,
  hostsSocket: string,
  {
    isSeparate,
    clock,
    net,
  }: { readonly isSeparate: boolean } & Pick<ProcessContext, 'clock' | 'net'>,
): ControlPlane {
  const now = async () => (await child.get('opened', 0)).control;
  const soon = async () => (await child.get('opened', controlWaitMs)).control;
  const report = <T>(query: (control: Awaited<ReturnType<typeof now>>) => Promise<T>) =>
    unlessAway(clock, child.find('listening')?.control, query);
  let serviceProject: string | undefined;
  return {
    call: async (...call) => (await child.get('listening', controlWaitMs)).control.call(...call),
    publishIdentity: async (how) => (await now()).publishIdentity(how),
    logIn: async (...credentials) => (await soon()).logIn(...credentials),
    validateLentToken: async (token) => (await now()).validateLentToken(token),
    findVolumeKey: async (keyId) => {
      const answer = await report(async (control) => ({ key: await control.findVolumeKey(keyId) }));
      if (answer === undefined) throw child.unavailable();
      return answer.key;
    },
    serviceProject: async () => (serviceProject ??= await (await soon()).serviceProject()),
    isDiskAt: async (host, disk) => (await soon()).isDiskAt(host, disk),
    findHost: async (fingerprint) => (await soon()).findHost(fingerprint),
    takeHost: (connection, socket) => passHost({ net, path: hostsSocket }, connection, socket),
    stored: batchAccountChanges(
      clock,
      (accounts) => void child.find('listening')?.stored(accounts),
    ),
    failingWork: async () => (await report((control) => control.failingWork())) ?? [],
    metrics: async () => (await report((control) => control.metrics())) ?? '',
    status: async (): Promise<ControlStatus> => {
      const own = (await report((control) => control.status())) ?? {
        outages: [`the ${child.problem()}; S3, Swift and attached volumes are not affected`],
      };
      return joinStatus([
        about('service', own, 'control plane'),
        { processes: isSeparate ? [child.line()] : [] },
      ]);
    },
  };
}

/** Undefined if the control plane is down, exits during the call, or times out. */
async function unlessAway<Control, T>(
  clock: Clock,
  control: Control | undefined,
  query: (control: Control) => Promise<T>,
): Promise<T | undefined> {
  if (control === undefined) return undefined;
  try {
    return await unlessLate(clock, reportMsMax, query(control));
  } catch (error) {
    if (isFailure(error) && error.code === 'process-ended') return undefined;
    throw error;
  }
}
