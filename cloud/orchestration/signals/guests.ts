/** Signals that come by the metadata address, which every guest reaches whatever its network is. */

import { findRow } from '#cloud/state';
import type { StackCore } from '../core.ts';
import { deploymentPrefix, type Guest } from '../deployments/guests.ts';
import { findDeployment } from '../deployments/rows.ts';
import { signalDeployment } from '../deployments/signal.ts';
import { badRequest, notFound, stackFailure } from '../failures.ts';
import { signalPrefix } from '../stack-resources/live-resource.ts';
import type { Value } from '../template/value.ts';
import { signalledBy } from './caller.ts';
import { deliverSignal } from './deliver.ts';
import { tellOf } from './tell.ts';

export interface GuestSignal extends Guest {
  /** The token of a resource; or a deployment, which the server that it is on may speak for. */
  readonly name: string;
  readonly body: string;
}

const uuid = '[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}';
// Guests may call signals of their own whatever they like.
const ofDeployment = new RegExp(`^${deploymentPrefix}(${uuid})$`);
const ofResource = new RegExp(`^${signalPrefix}${uuid}\\.${uuid}\\.`);

/** Returns whether it was for a stack; fails when it was, and nobody there takes it. */
export async function takeGuestSignal(core: StackCore, signal: GuestSignal): Promise<boolean> {
  const { name, body } = signal;
  const [, deployment] = ofDeployment.exec(name) ?? [];
  if (deployment !== undefined) {
    await takeAnswer(core, signal, deployment, detailsIn(body));
    return true;
  }
  if (!ofResource.test(name)) return false;
  const signalled = await signalledBy(core, name);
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
    const said = await signalDeployment(core, tx, row, details);
    // One that was made by hand is no resource of a stack.
    const resource = await findRow(tx, 'stack_resource', { id });
    if (said !== undefined && resource !== undefined) await tellOf(core, tx, resource, said);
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
