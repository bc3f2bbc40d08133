/** Reads a single machine's data disks before it serves them, and keeps their copies current. */

import { ifThere, repeatPoll } from '#common';
import { findFormerPlacement, type PlacementSearch } from '#membership/disks/former-placement';
import { MachineRecord } from '#membership/disks/machine-record';
import { decodeRecordCopy, newestCopy, readCurrentCopy } from '#membership/disks/record-copies';
import { fromDisksMarkerPath } from '#membership/folder/data-disk-markers';
import type { DataFolder } from '#membership/folder/data-folder';
import { deviceName } from '#membership/folder/device-name';
import type { FolderKeys } from '#membership/keys/folder-keys';
import type { Membership } from '#membership/membership';
import type { ServerContext } from '../process/context.ts';

interface CopiesParts extends Omit<PlacementSearch, 'isKeyKnown'> {
  readonly folder: DataFolder;
  readonly masterKeys: FolderKeys;
  readonly membership: Membership;
  readonly onStep: (what: string) => void;
}

export async function openMachineRecord(
  parts: CopiesParts,
  { random, log }: ServerContext,
): Promise<MachineRecord> {
  const { folder, devices, masterKeys } = parts;
  const files = await Promise.all(
    [...devices.keys()].map((id) =>
      readCurrentCopy(folder, folder.path('devices', deviceName(id))),
    ),
  );
  const copies = files.flatMap((file) =>
    file ? [decodeRecordCopy(file, masterKeys.chain())] : [],
  );
  const marker = ifThere(() => folder.files.readFileSync(fromDisksMarkerPath(folder), 'utf8'));
  // The disks may have been used with another master key since this folder, or its backup, last
  // ran.
  if (marker !== undefined || copies.includes(undefined)) {
    parts.onStep('reading the names on the data disks');
    await findFormerPlacement(folder, { ...parts, isKeyKnown: Boolean(marker) });
  }
  const serial = newestCopy(copies)?.state.committed.serial ?? 0;
  return new MachineRecord({ ...parts, random, log, serial });
}

export function keepMachineRecord(
  record: MachineRecord,
  { clock, log, observers }: ServerContext,
  opened: AsyncDisposableStack,
): void {
  const run = () => record.update();
  opened.defer(run);
  repeatPoll(
    { clock, log, observers, name: 'copy of keys and settings', everyMs: 2_000, run },
    opened,
  );
}
