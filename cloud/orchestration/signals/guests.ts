/** Signals sent to the metadata address, which guests reach from any network. */

import { findRow } from '#core/state';
import type { StackCore } from '../core.ts';
import { deploymentPrefix, type Guest } from '../deployments/guests.ts';
import { findDeployment } from '../deployments/rows.ts';
import { signalDeployment } from '../deployments/signal.ts';
import { badRequest, notFound, stackFailure } from '../failures.ts';
import { signalPrefix } from '../resource-runtime/live-resource.ts';
import type { Value } from '../template/value-types.ts';
import { findSignalTarget } from './caller.ts';
import { deliverSignal } from './deliver.ts';
import { recordSignal } from './record-signal.ts';

export interface GuestSignal extends Guest {
  /** A resource's signal token, or the name of a deployment on the signaling server. */
  readonly name: string;
  readonly body: string;
}

const uuid = '[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}';
// The patterns are strict, because guests may send signals of their own under any name.
const ofDeployment = new RegExp(`^${deploymentPrefix}(${uuid})$`);
const ofResource = new RegExp(`^${signalPrefix}${uuid}\\.${uuid}\\.`);

/** Returns whether the signal was for a stack. Fails if it was, but has no recipient. */
export async function takeGuestSignal(core: StackCore, signal: GuestSignal): Promise<boolean> {
  const { name, body } = signal;
  const [, deployment] = ofDeployment.exec(name) ?? [];
  if (deployment !== undefined) {
    await takeAnswer(core, signal, deployment, detailsIn(body));
    return true;
  }
  if (!ofResource.test(name)) return false;
  const signalled = await findSignalTarget(core, name);
  if (signalled === undefined) throw stackFailure('unauthorized');
  await deliverSignal(core, signalled, detailsIn(body));
  return true;
}

async function takeAnswer(
  core: StackCore,
  { serverId, projectId }: Guest,
  id: string,
  details: Value,
): Promise<void> {
  await core.change(async (tx) => {
    const row = await findDeployment(tx, projectId, id);
    if (row === undefined || row.server_id !== serverId) throw notFound('Software deployment', id);
    const reason = await signalDeployment(core, tx, row, details);
    // A deployment that was created through its own API has no stack resource.
    const resource = await findRow(tx, 'stack_resource', { id });
    if (reason !== undefined && resource !== undefined)
      await recordSignal(core, tx, resource, reason);
  });
}

function detailsIn(body: string): Value {
  if (body.trim() === '') return {};
  try {
    return JSON.parse(body) as Value;
  } catch (error) {
    if (error instanceof SyntaxError)
      throw badRequest(`The body of a signal must be JSON: ${error.message}`);
    throw error;
  }
}
