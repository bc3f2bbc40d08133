/** Delivers a signal to its resource, and wakes the stack. */

import { findRow, updateRows } from '#core/state';
import type { StackCore } from '../core.ts';
import { signalDeployment } from '../deployments/signal.ts';
import { notFound, stackFailure } from '../failures.ts';
import { refuseDeep } from '../jobs/transfer.ts';
import type { ResourceRecord } from '../resource-runtime/resource-record.ts';
import { encryptedRow, openResource, withChange } from '../resource-runtime/state.ts';
import { typeOf } from '../resource-runtime/types.ts';
import { limitExceeded } from '../template/meter.ts';
import type { Value } from '../template/value-types.ts';
import type { SignalTarget } from './caller.ts';
import { recordSignal } from './record-signal.ts';
import { scaleBy } from './scale.ts';

/** The total size of the signals that one resource stores. */
const signalBytesMax = 4 * 2 ** 20;

export async function deliverSignal(
  core: StackCore,
  { view, resource }: SignalTarget,
  details: Value,
): Promise<void> {
  refuseDeep(details);
  const type = typeOf(
    { type: resource.row.type, standsFor: resource.row.stands_for },
    view.content.files,
  );
  if (type.isScaling === true) return await scaleBy(core, { view, resource }, details);
  if (type.isDeployment === true) return await deliverDeployment(core, resource, details);
  const receive = type.signal;
  if (receive === undefined)
    throw stackFailure('not-supported', {
      feature: `Signal resource during ${resource.action}: ${resource.row.type}`,
    });
  await core.change(async (tx) => {
    const row = await findRow(tx, 'stack_resource', { id: resource.id });
    if (row === undefined) throw notFound('Resource', resource.name);
    const now = openResource(core.sealer, row);
    const { data, reason } = receive(now.state.data, details);
    if (JSON.stringify(data).length > signalBytesMax)
      throw limitExceeded(
        `The signals to ${resource.name} have more than ${signalBytesMax} bytes. Send less data.`,
      );
    const { state } = encryptedRow(core.sealer, withChange(now, {}, { data }));
    await updateRows(tx, 'stack_resource', { id: resource.id }, { state });
    await recordSignal(core, tx, row, reason);
  });
}

async function deliverDeployment(
  core: StackCore,
  { id, row: resource }: ResourceRecord,
  details: Value,
): Promise<void> {
  await core.change(async (tx) => {
    const row = await findRow(tx, 'stack_deployment', { id });
    const reason = row === undefined ? undefined : await signalDeployment(core, tx, row, details);
    if (reason !== undefined) await recordSignal(core, tx, resource, reason);
  });
}
