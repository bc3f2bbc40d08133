/** Asks by ARP whether a machine of the local network has an address. Unlike a ping, that is not stopped by its firewall. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { systemClock } from '#common';
import { systemPath } from '#common/system/distribution';
import type { VrrpPlan } from './vrrp-plan.ts';

const answerMs = 1_200;

/** Returns that machine's MAC address. */
export async function findOwner(plan: VrrpPlan): Promise<string | undefined> {
  const neighbor = (command: string, ...flags: string[]) =>
    promisify(execFile)(
      'ip',
      ['neighbor', command, 'to', plan.address, 'dev', plan.addressInterface, ...flags],
      { env: { PATH: systemPath } },
    );
  await neighbor('flush');
  await neighbor('replace', 'use', 'nud', 'none');
  await systemClock.sleep(answerMs);
  return /lladdr (\S+)/.exec((await neighbor('show')).stdout)?.[1];
}
