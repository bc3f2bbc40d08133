/** Stops the daemons that a stopped cloud left for its guests, and removes devices and rules. */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { type Clock, ifThere, type Random } from '#common';
import { OvnCentral } from './central.ts';
import { removeFunctions } from './functions/local-functions.ts';
import { removeMetadataNamespaces } from './metadata.ts';
import { HostSwitch } from './switch.ts';

/** `root`: `run/net` of a data folder. Returns the number of daemons that were running. */
export async function tearDownNetworks(
  root: string,
  clock: Clock,
  random: Random,
): Promise<number> {
  const central = new OvnCentral(join(root, 'c'), clock, random);
  // A compute host keeps its switch in the folder itself, a controller in subfolders.
  const hosts = ['', 'h', 'h2'].flatMap((name) => {
    const folder = join(root, name);
    const database = ifThere(() => fs.readFileSync(join(folder, 'conf.db'), 'utf8')) ?? '';
    const [, tag] = /"name":"pi-(\w+)"/.exec(database) ?? [];
    if (tag === undefined) return [];
    const namespace = `pn-${tag}`;
    return new HostSwitch({
      folder,
      tag,
      clock,
      namespace,
      ownNamespace: true,
      hostname: '',
      central: '',
    });
  });
  const running = [central, ...hosts]
    .flatMap(({ daemons }) => daemons)
    .filter(({ pid }) => pid !== undefined);
  // A copy of a data folder has the same tags as the original, whose devices must stay.
  if (running.length === 0) return 0;
  for (const host of hosts) {
    await removeFunctions(host);
    await removeMetadataNamespaces(host);
    await host.stop();
  }
  await central.stop();
  return running.length;
}
