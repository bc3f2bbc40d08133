/** Calls the libvirt that `virsh` would reach in the user's shell. A hook must not call libvirt. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Failure } from '#common/failure';
import { runTool } from '#common/system/tools';
import { volumesIn } from './domain-xml.ts';

export const virsh = (...args: string[]): Promise<string> =>
  runTool(['virsh', '--quiet', ...args], { inheritsEnvironment: true, env: { LC_ALL: 'C' } });

/** `virsh` cannot open a standard input that is a socket. */
export async function virshWithXml(args: readonly string[], xml: string): Promise<void> {
  using folder = fs.mkdtempDisposableSync(join(tmpdir(), 'pileus-xml-'));
  const file = join(folder.path, 'xml');
  fs.writeFileSync(file, xml);
  await virsh(...args, '--file', file);
}

export async function requireVolumesOf(guest: string): Promise<string[]> {
  const volumes = volumesIn(await virsh('dumpxml', '--domain', guest));
  if (volumes.length > 0) return volumes;
  const message = `The guest ${guest} has no disk of Pileus. Name its volumes`;
  throw new Failure('missing', 'no-such-volume', message);
}
