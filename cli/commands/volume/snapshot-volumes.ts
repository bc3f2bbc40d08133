/** `pileus volume snapshot`. */
import type { Command } from 'commander';
import { renderBytes } from '#common/amounts';
import type { SnapshotSummary } from '#core/control/calls/call-results';
import { cloudCommand, type OutputOptions, print } from '../options.ts';
import { printableLine } from '../printable.ts';
import { volumeCall } from './volume-call.ts';

interface SnapshotOptions extends OutputOptions {
  readonly name?: string;
  readonly freeze?: string;
}

export const snapshotCommand = (): Command =>
  cloudCommand('snapshot', 'create snapshots of volumes at one moment, attached or not')
    .argument('[volumes...]', "ids or names (default with --freeze: all of the guest's volumes)")
    .option('--name <name>', 'name of the snapshots')
    .option(
      '--freeze <domain>',
      'meanwhile freeze the file systems of this libvirt guest, through its agent',
    )
    .action(snapshotVolumes);

async function snapshotVolumes(given: string[], options: SnapshotOptions, command: Command) {
  const { data, json, freeze, ...rest } = options;
  if (given.length === 0 && freeze === undefined) command.error('error: name a volume');
  const take = async ([volume, ...others]: readonly string[]) => {
    const args = { volume, ...rest, ...(others.length > 0 && { others }) };
    const { others: more = [], ...first } = await volumeCall({ data }, 'volume-snapshot', args);
    if (json === true) print(given.length === 1 ? first : [first, ...more]);
    else for (const snapshot of [first, ...more]) printSnapshot(snapshot);
  };
  if (freeze === undefined) return await take([...new Set(given)]);
  const { whileFrozen } = await import('./libvirt/freeze.ts');
  const { requireVolumesOf } = await import('./libvirt/virsh.ts');
  // The guest does not wait for the login, nor for a mistake in a name.
  const ids = new Set<string>();
  for (const volume of given.length > 0 ? given : await requireVolumesOf(freeze))
    ids.add((await volumeCall({ data }, 'volume-show', { volume })).id);
  await whileFrozen(freeze, () => take([...ids]));
}

export const takenAt = ({ createdUs }: SnapshotSummary): string =>
  new Date(createdUs / 1000).toISOString();

/** The ID comes first, because scripts read it from there. */
function printSnapshot(snapshot: SnapshotSummary): void {
  const { id, name, sizeBytes } = snapshot;
  print(`${id}  ${takenAt(snapshot)}  ${renderBytes(sizeBytes).padEnd(9)} ${printableLine(name)}`);
}
