/** The metering service: its measures lie in the cluster's rows, beside objects. */
import type { RequestLine } from '#cloud/api';
import { authenticatorFor, type Identity } from '#cloud/identity';
import { createMetering, type Metering } from '#cloud/metering';
import type { Tables } from '#cluster';
import { systemClock, type Undo } from '#common';
import type { DataFolder } from '#membership/data-folder';
import type { RoleContext } from '../context.ts';
import type { Controller } from '../controller.ts';
import { tokensByCredential } from './log-in.ts';
import { cloudMonitors, type MonitorParts } from './monitors.ts';
import { plugInMonitors } from './plug-ins.ts';

export interface MeteringParts
  extends Pick<Controller, 'state' | 'quotas' | 'identity' | 'api' | 'operations'> {
  readonly tables: Tables;
}

export function openMetering(parts: MeteringParts, context: RoleContext, opened: Undo): Metering {
  const { state, quotas, identity, tables, api } = parts;
  const tokenFor = tokensByCredential((request) => api.askFor(request));
  const authenticate = authenticatorOf(identity);
  const metering = createMetering({
    ...{ state, quotas, tables },
    settings: context.settings.metering,
    holdsDeletions: () => parts.operations.restore.holdsDeletions(),
    clock: systemClock,
    random: context.random,
    log: context.log.child({ room: 'metering' }),
    authenticate,
    logIn: async (authorization, { from, ...line }) => {
      const token = await tokenFor(authorization, from);
      return token === undefined ? undefined : await authenticate(token, line);
    },
  });
  opened.add(() => metering.close());
  return metering;
}

export interface MeasuringParts extends Omit<MonitorParts, 'clock' | 'seconds'> {
  readonly metering: Metering;
  readonly identity: Identity;
  readonly folder: DataFolder;
}

/** The cloud's own monitors, and those that operators have added. */
export async function startMeasuring(
  { metering, folder, ...parts }: MeasuringParts,
  { settings }: RoleContext,
): Promise<void> {
  const seconds = settings.metering.sweepSeconds;
  const admin = (await parts.identity.projectId('admin')) ?? null;
  const added = await plugInMonitors(folder.path('monitors'), admin);
  const own = seconds === 0 ? [] : cloudMonitors({ ...parts, clock: systemClock, seconds });
  metering.monitor([...own, ...added]);
}

/** Gnocchi's rules ask who created something: a user in a project. */
function authenticatorOf(identity: Identity) {
  const authenticate = authenticatorFor(identity, 'metric');
  return async (token: string, line: RequestLine) => {
    const caller = await authenticate(token, line);
    if (caller === undefined) return undefined;
    const { userId, projectId, credentials } = caller;
    const user = `${userId}:${projectId ?? ''}`;
    return { userId, projectId, credentials: { ...credentials, user } };
  };
}
