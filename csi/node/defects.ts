/** What a staging could not repair. The condition of the staged volume shows these defects. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { ifThere } from '#common';
import type { ExportDevice } from '#common/mounts/export-device';

const fileOf = ({ folder }: ExportDevice) => join(folder, 'defect');

export const findDefect = (device: ExportDevice): string | undefined =>
  ifThere(() => fs.readFileSync(fileOf(device), 'utf8'));

/** The first defect stays, since it is the cause of any later defect. */
export function noteDefect(device: ExportDevice, clause: string): void {
  if (findDefect(device) === undefined) fs.writeFileSync(fileOf(device), clause);
}

export const clearDefect = (device: ExportDevice): void =>
  fs.rmSync(fileOf(device), { force: true });
