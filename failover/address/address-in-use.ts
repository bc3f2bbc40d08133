/** Detects by ARP whether an address is in use. Unlike a ping, ARP passes firewalls. */

import type { Clock } from '#common';
import { runTool } from '#common/system/tools';
import type { AddressPlan } from './address-plan.ts';

const arpReplyMs = 1_200;

/** Returns the MAC address of the machine that has the address, if any. */
export async function findAddressOwner(
  plan: AddressPlan,
  clock: Clock,
): Promise<string | undefined> {
  const entry = ['to', plan.address, 'dev', plan.interfaceName];
  const neighbor = (command: string, ...flags: string[]) =>
    runTool(['ip', 'neighbor', command, ...entry, ...flags]);
  await neighbor('flush');
  await neighbor('replace', 'use', 'nud', 'none');
  await clock.sleep(arpReplyMs);
  return /lladdr (\S+)/.exec(await neighbor('show'))?.[1];
}
