/** Chooses Open vSwitch's datapath: the kernel's (`system`) or userspace (`netdev`). */
import * as fs from 'node:fs';
import { hasDevice, run, succeeds } from './commands.ts';

export type Datapath = 'system' | 'netdev';

/** The best datapath with the loaded modules. Each network namespace has its own. */
export const datapath = (): Datapath =>
  fs.existsSync('/sys/module/openvswitch') ? 'system' : 'netdev';

let isLoadable: Promise<boolean> | undefined;

/** The datapath that a new switch would get. Loads no module. */
export async function expectedDatapath(): Promise<Datapath> {
  isLoadable ??= succeeds('modprobe', ['--dry-run', 'openvswitch']);
  return (await isLoadable) ? 'system' : datapath();
}

/** An existing bridge keeps its datapath, for which running guests opened their taps. */
export async function chooseDatapath(
  bridge: string,
  { namespace, userspace }: { namespace?: string | undefined; userspace?: boolean },
): Promise<Datapath> {
  if (await hasDevice(bridge, namespace)) {
    const details = await run('ip', ['-details', 'link', 'show', 'dev', bridge], { namespace });
    return /\bopenvswitch\b/.test(details) ? 'system' : 'netdev';
  }
  if (userspace === true) return 'netdev';
  await succeeds('modprobe', ['openvswitch']);
  return datapath();
}
