/** Takes a volume for an export, and shows who holds it. */
import { isFailure } from '#common';
import { findRows } from '#core/state';
import { isMultiattach } from '../attachments.ts';
import type { VolumeCore } from '../core.ts';
import type { EngineHolding, EngineTake } from '../engine.ts';
import { volumeFailure } from '../failures.ts';
import { refuseHolders, whyHeld } from '../writers.ts';
import { isExport } from './export-rows.ts';

export interface HolderView {
  /** An export's name or an attachment's ID. Empty for a client of the local socket. */
  readonly attachment: string;
  readonly host: string;
  readonly kind: 'taken' | 'export' | 'server';
  readonly generation: number;
  /** Null for a client that has held the volume since release 0.7. */
  readonly since: string | null;
  readonly connected: boolean;
}

/** `show` reads the export's new secret. Of two takes of one export, only one gets each secret. */
export async function takeVolume<T>(core: VolumeCore, request: EngineTake, show: () => Promise<T>) {
  const { volume, attachment } = request;
  const generation = await take(core, request);
  const shown = await show();
  const { holders } = await core.engine.holding(volume);
  if (holders.some((one) => one.attachment === attachment && one.generation === generation))
    return { shown, generation };
  throw volumeFailure('refused-conflict', {
    why: `Another request has taken or released volume ${volume} meanwhile. Check its holder, and retry.`,
  });
}

async function take(core: VolumeCore, request: EngineTake): Promise<number> {
  const { volume, attachment } = request;
  if ((await core.engine.credentials(volume, attachment)).mode === 'ro')
    throw volumeFailure('refused', {
      why: `The export ${attachment} of volume ${volume} is read-only. Connect without taking it.`,
    });
  if (!(await isMultiattach(core, volume))) {
    const rows = await findRows(core.db, 'volume_attachment', { volume_id: volume });
    const other = rows.find((row) => !isExport(row) && row.mode === 'rw');
    if (other !== undefined)
      throw volumeFailure('refused-conflict', {
        why: `Volume ${volume} cannot be taken, because it ${whyHeld(other)}`,
      });
    await refuseHolders(core, volume, { change: 'taken' });
  }
  try {
    return await core.engine.take(request);
  } catch (error) {
    if (!isFailure(error) || error.code !== 'volume-held') throw error;
    throw volumeFailure('refused-conflict', { why: `${error.sentence}.` }, error);
  }
}

/** A server's host is the operator's machine, which only the operator sees. */
export function holdingView({ generation, holders, fenced }: EngineHolding, isOperator = false) {
  const views = holders.map(
    ({ attachment, host, kind, generation, sinceUs, isConnected }): HolderView => ({
      attachment,
      host: kind === 'server' && !isOperator ? '' : host,
      kind,
      generation,
      since: sinceUs === 0 ? null : new Date(Math.floor(sinceUs / 1000)).toISOString(),
      connected: isConnected,
    }),
  );
  return { generation, holders: views, fenced };
}
