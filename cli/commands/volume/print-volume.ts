/** Prints a volume as text or JSON. */

import { renderBytes } from '#common/amounts';
import type {
  DeletedVolumeSummary,
  RevertedVolume,
  VolumeSummary,
} from '#core/control/calls/call-results';
import { runnable } from '../../hints.ts';
import { print } from '../options.ts';
import { printableLine } from '../printable.ts';
import { renderTable } from '../table.ts';

export function printVolume(volume: VolumeSummary, json: boolean | undefined): void {
  if (json === true) {
    print(volume);
    return;
  }
  const lines = [`id    ${volume.id}`, `name  ${volume.name}`, `size  ${renderBytes(volume.size)}`];
  if (volume.used !== undefined) lines.push(`used  ${renderBytes(volume.used)}`);
  if (volume.stored !== undefined) {
    const held = volume.snapshot_bytes ?? 0;
    const snapshots = held === 0 ? '' : `, of which ${renderBytes(held)} only for snapshots`;
    lines.push(`takes ${renderBytes(volume.stored)} on each replica${snapshots}`);
  }
  if (volume.deleted_parent_bytes !== undefined)
    lines.push(
      `keeps ${renderBytes(volume.deleted_parent_bytes)} of deleted volumes that it was cloned from`,
    );
  lines.push(`owner ${volume.project}`, `state ${volume.state}`);
  if (volume.shares === true) lines.push('data  shared with the source object');
  if (volume.durability !== undefined) lines.push(`flush ${volume.durability}`);
  if (volume.schedule !== undefined) {
    const { keep, due_at, missed, failure } = volume.schedule;
    const next = missed ? `missed the snapshot of ${due_at}` : `next snapshot at ${due_at}`;
    lines.push(`auto  ${keep}; ${next}${failure === null ? '' : `: ${failure}`}`);
  }
  if (volume.holder !== undefined) lines.push(`open  on ${volume.holder}`);
  for (const holder of volume.holders ?? [])
    lines.push(
      `held  by ${describeHolder(holder)}${holder.since === null ? '' : `, since ${holder.since}`}`,
    );
  if (volume.fenced !== undefined)
    lines.push(
      `fence ${volume.fenced.map(nameOf).join(', ')} may not write. Stop the client, then run: ${runnable(`pileus volume release ${volume.id}`)}`,
    );
  if (volume.nbd !== undefined) lines.push(`nbd   ${volume.nbd}`);
  if (volume.nbd_unix !== undefined && volume.nbd_unix !== volume.nbd)
    lines.push(`      ${volume.nbd_unix}`);
  if (volume.nbds !== undefined) lines.push(`nbds  ${volume.nbds}`, `psk   ${volume.psk}`);
  print(lines.map(printableLine).join('\n'));
}

export function printReverted(volume: RevertedVolume, json: boolean | undefined): void {
  printVolume(volume, json);
  const { id, reverted_to: to, undo } = volume;
  if (json === true || to === undefined || undo === undefined) return;
  print(
    `\nReverted to ${to.snapshot === undefined ? 'its state at' : 'the snapshot of'} ${to.time}.`,
  );
  print(`To undo this, until ${undo.expires}:`);
  print(runnable(`  pileus volume revert ${id} --snapshot ${undo.snapshot}`));
}

export function printVolumes(volumes: readonly VolumeSummary[]): void {
  const rows = volumes.map(({ id, size, name, project, state, used, holders = [] }) => [
    name || '-',
    project,
    renderBytes(size),
    used === undefined ? '-' : renderBytes(used),
    state,
    holders.map(describeHolder).join('; ') || '-',
    id,
  ]);
  print(renderTable(['name', 'project', 'size', 'used', 'state', 'held by', 'id'], rows));
}

type Holder = NonNullable<VolumeSummary['holders']>[number];

export const nameOf = (attachment: string): string => attachment || 'the local socket';

export function stateOf(attachment: string, { holders = [], fenced = [] }: VolumeSummary): string {
  const holder = holders.find((one) => one.attachment === attachment);
  if (holder !== undefined) return `held by ${describeHolder(holder)}`;
  return fenced.includes(attachment) ? 'fenced' : '-';
}

function describeHolder({ attachment, kind, host, connected }: Holder): string {
  const who = kind === 'server' ? 'a server' : nameOf(attachment);
  const where = host === '' || host === attachment ? '' : ` on ${host}`;
  return `${who}${where}, ${connected ? 'connected' : 'not connected'}`;
}

export function printDeleted(volume: DeletedVolumeSummary, needsProject: boolean): void {
  const { id, name, kept_until: until } = volume;
  const project = needsProject ? `--project ${volume.project_id}` : '';
  print(`Deleted ${printableLine(name)}. To bring it back, until ${until}:`);
  print(runnable(`  pileus volume undelete ${id}`));
  print('Its space is freed then. To free it at once, for good:');
  print(runnable(`  pileus volume delete ${id} --now ${project}`.trimEnd()));
}

export function printDeletedVolumes(volumes: readonly DeletedVolumeSummary[]): void {
  const rows = volumes.map(({ id, size, name, project, stored, kept_until }) => [
    name,
    project,
    renderBytes(size),
    stored === undefined ? '-' : renderBytes(stored),
    kept_until,
    id,
  ]);
  print(renderTable(['name', 'project', 'size', 'takes', 'kept until', 'id'], rows));
}
