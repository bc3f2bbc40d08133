/**
 * How the guards keep their flows in the integration bridge. ovn-controller clears the bridge some
 * time after it starts, so a guard applies its flows often at first, and occasionally afterwards.
 */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { run } from '../commands.ts';
import type { Supervised } from '../supervision.ts';
import type { HostSwitch } from '../switch.ts';

/** There is one check per second. */
const checksAfterStart = 10;

export interface Guard {
  readonly checksBetween: number;
  readonly isUrgent?: boolean;
  apply(): Promise<void>;
}

/** Needs only a running switch, so no other work of the host can keep a guard's flows out. */
export function supervisedGuard(host: HostSwitch, guard: Guard): Supervised {
  let [checks, due, appliedIn] = [0, 0, ''];
  return {
    async ensure() {
      if (!host.isSwitching) return [];
      const { life } = host;
      if (life !== appliedIn) due = checksAfterStart;
      appliedIn = life;
      checks++;
      if (guard.isUrgent === true || checks % guard.checksBetween === 0) due ||= 1;
      if (due === 0) return [];
      // A failure stays due, so the next check cannot report a false success.
      await guard.apply();
      due--;
      return [];
    },
  };
}

export const integrationBridgeOf = ({ options, names }: HostSwitch): string =>
  `unix:${join(options.folder, `${names.integration}.mgmt`)}`;

/** Makes the changes as one bundle, so that no packet meets only some of them. */
export async function changeFlows(
  host: HostSwitch,
  fileName: string,
  changes: readonly string[],
): Promise<void> {
  const [bridge, file] = [integrationBridgeOf(host), join(host.options.folder, fileName)];
  fs.writeFileSync(file, `${changes.join('\n')}\n`);
  await run('ovs-ofctl', ['-O', 'OpenFlow14', '--bundle', 'add-flows', bridge, file]);
}
