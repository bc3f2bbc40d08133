/** User messages, which explain failures and are kept for `messageDays`. */

import { randomUuid } from '#common';
import { findRow, insertRows } from '#core/state';
import type { VolumeCore } from '../core.ts';
import type { Tx } from '../database.ts';

export interface UserMessageSpec {
  /** Random by default. A message with the same ID is kept. */
  readonly id?: string;
  readonly projectId: string;
  readonly resource: { readonly type: string; readonly id: string };
  /** Cinder's `SERVICE_RESOURCE_ACTION_DETAIL` code. */
  readonly event: string;
  readonly text: string;
  readonly requestId: string;
}

const dayUs = 86_400_000_000;

export async function addUserMessage(
  core: VolumeCore,
  transaction: Tx,
  message: UserMessageSpec,
): Promise<void> {
  const now = core.clock.latestUs();
  await transaction
    .deleteFrom('volume_message')
    .where('forget_at_us', '<', core.clock.earliestUs())
    .execute();
  const { id = randomUuid(core.random) } = message;
  if ((await findRow(transaction, 'volume_message', { id })) !== undefined) return;
  await insertRows(transaction, 'volume_message', {
    id,
    project_id: message.projectId,
    event_id: message.event,
    resource_type: message.resource.type,
    resource_id: message.resource.id,
    level: 'ERROR',
    text: message.text.slice(0, 1024),
    request_id: message.requestId,
    created_at_us: now,
    forget_at_us: now + core.settings.messageDays * dayUs,
  });
}
