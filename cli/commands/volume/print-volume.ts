/** Prints a volume as text or JSON. */

import { renderBytes } from '#common/amounts';
import type { VolumeSummary } from '#server/operator/call-results';
import { print } from '../options.ts';

export function printVolume(volume: VolumeSummary, json: boolean | undefined): void {
  if (json === true) {
    print(volume);
    return;
  }
  const lines = [`id    ${volume.id}`, `name  ${volume.name}`, `size  ${renderBytes(volume.size)}`];
  if (volume.shares === true) lines.push('data  shared with the source object');
  if (volume.durability !== undefined) lines.push(`flush ${volume.durability}`);
  if (volume.in_use === true) lines.push('state in use');
  if (volume.holder !== undefined) lines.push(`open  on ${volume.holder}`);
  if (volume.nbd !== undefined) lines.push(`nbd   ${volume.nbd}`);
  if (volume.nbd_unix !== undefined) lines.push(`      ${volume.nbd_unix}`);
  print(lines.join('\n'));
}
