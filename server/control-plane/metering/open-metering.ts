/** Opens the metering service, whose measures are stored in the cluster's rows. */

import { createMetering, type Metering, type Monitor, tokensByCredential } from '#cloud/metering';
import { threadPool } from '#common';
import type { OutgoingGate } from '#common/outgoing-gate';
import type { RequestLine } from '#core/api';
import { authenticatorFor, type Identity } from '#core/identity';
import type { Rows } from '#quorum';
import type { ServerContext } from '../../process/context.ts';
import type { ControlCore } from '../core.ts';
import { cloudMonitors, type MonitorParts } from './monitors.ts';

export interface MeteringParts
  extends Pick<ControlCore, 'state' | 'quotas' | 'identity' | 'askFor' | 'operations'> {
  readonly tables: Rows;
  readonly outgoing: OutgoingGate;
}

export function openMetering(
  parts: MeteringParts,
  context: ServerContext,
  opened: AsyncDisposableStack,
): Metering {
  const { state, quotas, identity, tables, askFor } = parts;
  const tokenFor = tokensByCredential(askFor);
  const authenticate = authenticatorOf(identity);
  const metering = createMetering({
    state,
    quotas,
    tables,
    settings: context.settings.metering,
    holdsDeletions: () => parts.operations.restore.holdsDeletions(),
    outgoing: parts.outgoing,
    pool: threadPool,
    clock: context.clock,
    random: context.random,
    log: context.log.child({ room: 'metering' }),
    observers: context.observers,
    authenticate,
    logIn: async (authorization, { from, ...line }) => {
      const token = await tokenFor(authorization, from);
      return token === undefined ? undefined : await authenticate(token, line);
    },
  });
  opened.defer(() => metering.close());
  return metering;
}

export interface MeasuringParts extends Omit<MonitorParts, 'clock' | 'seconds'> {
  readonly metering: Metering;
  readonly added: readonly Monitor[];
}

/** The cloud's own monitors, and those that operators have added. */
export function startMeasuring(
  { metering, added, ...parts }: MeasuringParts,
  { clock, settings }: ServerContext,
): void {
  const seconds = settings.metering.sweepSeconds;
  const own = seconds === 0 ? [] : cloudMonitors({ ...parts, clock, seconds });
  metering.monitor([...own, ...added]);
}

/** Gnocchi's policy rules identify a creator as `USER:PROJECT`. */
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
