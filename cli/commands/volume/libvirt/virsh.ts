/** Calls the libvirt that `virsh` would reach in the user's shell. A hook must not call it. */
import { Failure } from '#common/failure';
import { runTool } from '#common/system/tools';
import { volumesIn } from './domain-xml.ts';

export const virsh = (...args: string[]): Promise<string> =>
  runTool(['virsh', '--quiet', ...args], { inheritsEnvironment: true, env: { LC_ALL: 'C' } });

export async function requireVolumesOf(guest: string): Promise<string[]> {
  const volumes = volumesIn(await virsh('dumpxml', '--domain', guest));
  if (volumes.length > 0) return volumes;
  const message = `The guest ${guest} has no NBD disk of Pileus. Name its volumes`;
  throw new Failure('missing', 'no-such-volume', message);
}
