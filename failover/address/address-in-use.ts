/** Asks by ARP whether a machine of the local network has an address. Unlike a ping, that is not stopped by its firewall. */

import type { Clock } from '#common';
import { runTool } from '#common/system/tools';
import type { VrrpPlan } from './vrrp-plan.ts';

const arpReplyMs = 1_200;

/** Returns that machine's MAC address. */
export async function findOwner(plan: VrrpPlan, clock: Clock): Promise<string | undefined> {
  const entry = ['to', plan.address, 'dev', plan.addressInterface];
  const neighbor = (command: string, ...flags: string[]) =>
    runTool(['ip', 'neighbor', command, ...entry, ...flags]);
  await neighbor('flush');
  await neighbor('replace', 'use', 'nud', 'none');
  await clock.sleep(arpReplyMs);
  return /lladdr (\S+)/.exec(await neighbor('show'))?.[1];
}
