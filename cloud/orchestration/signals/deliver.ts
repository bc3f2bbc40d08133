/** Gives a signal to the resource that waits for it, and wakes its stack. */

import { findRow, updateRows } from '#cloud/state';
import type { StackCore } from '../core.ts';
import { signalDeployment } from '../deployments/signal.ts';
import { notFound, stackFailure } from '../failures.ts';
import { refuseDeep } from '../jobs/transfer.ts';
import {
  encryptedRow,
  openResource,
  type ResourceRecord,
  withChange,
} from '../stack-resources/state.ts';
import { typeOf } from '../stack-resources/types.ts';
import { limitExceeded } from '../template/meter.ts';
import type { Value } from '../template/value.ts';
import type { Signalled } from './caller.ts';
import { scaleBy } from './scale.ts';
import { tellOf } from './tell.ts';

/** Of all that one resource keeps. */
const signalBytesMax = 4 * 2 ** 20;

export async function deliverSignal(
  core: StackCore,
  { view, thing }: Signalled,
  details: Value,
): Promise<void> {
  refuseDeep(details);
  const type = typeOf(
    { type: thing.row.type, standsFor: thing.row.stands_for },
    view.content.files,
  );
  if (type.isScaling === true) return await scaleBy(core, { view, thing }, details);
  if (type.isDeployment === true) return await deliverDeployment(core, thing, details);
  const receive = type.signal;
  if (receive === undefined)
    throw stackFailure('not-supported', {
      feature: `Signal resource during ${thing.action}: ${thing.row.type}`,
    });
  await core.change(async (tx) => {
    const row = await findRow(tx, 'stack_resource', { id: thing.id });
    if (row === undefined) throw notFound('Resource', thing.name);
    const now = openResource(core.sealer, row);
    const { data, reason } = receive(now.state.data, details);
    if (JSON.stringify(data).length > signalBytesMax)
      throw limitExceeded(
        `The signals to ${thing.name} have more than ${signalBytesMax} bytes. Send less data.`,
      );
    const { state } = encryptedRow(core.sealer, withChange(now, {}, { data }));
    await updateRows(tx, 'stack_resource', { id: thing.id }, { state });
    await tellOf(core, tx, row, reason);
  });
}

async function deliverDeployment(
  core: StackCore,
  { id, row: resource }: ResourceRecord,
  details: Value,
): Promise<void> {
  await core.change(async (tx) => {
    const row = await findRow(tx, 'stack_deployment', { id });
    const said = row === undefined ? undefined : await signalDeployment(core, tx, row, details);
    if (said !== undefined) await tellOf(core, tx, resource, said);
  });
}
