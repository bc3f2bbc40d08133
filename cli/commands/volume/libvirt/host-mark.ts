/** A running guest's XML names its host's export, so a migration's destination knows its source. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';

const uri = 'urn:pileus:host';
const markPattern = new RegExp(`(<pileus:host xmlns:pileus=["']${uri}["']>)([\\w-]+)(?=<)`);

export const markIn = (domain: string): string | undefined => markPattern.exec(domain)?.[2];

/** Leaves an XML without a mark as it is. */
export const withMark = (domain: string, exportName: string): string =>
  domain.replace(markPattern, (_, start) => start + exportName);

/** The arguments of `virsh`. */
export const markArguments = (guest: string, exportName: string): string[] => [
  ...['metadata', '--domain', guest, '--live', '--uri', uri],
  ...['--key', 'pileus', '--set', `<host>${exportName}</host>`],
];

/** libvirt answers only once the hook has ended. */
export async function markAfterHook(guest: string, exportName: string): Promise<void> {
  const args = markArguments(guest, exportName);
  const child = spawn('virsh', args, { detached: true, stdio: 'ignore' });
  await once(child, 'spawn');
  child.unref();
}
