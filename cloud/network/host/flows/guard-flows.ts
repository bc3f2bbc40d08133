/**
 * How the guards keep their flows in the integration bridge. ovn-controller clears the bridge some
 * time after it starts, so a guard applies its flows often at first, and occasionally afterwards.
 */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { run } from '../commands.ts';
import type { HostSwitch } from '../switch.ts';

/** There is one check per second. */
const checksAfterStart = 10;

export interface Guard {
  readonly checksBetween: number;
  readonly isUrgent: boolean;
  apply(): Promise<void>;
}

/** Returns the guard's check. `generation` changes whenever the bridge may have lost flows. */
export function scheduleGuard(guard: Guard, generation: () => string): () => Promise<void> {
  let [checks, due, seen] = [0, 0, ''];
  return async () => {
    const current = generation();
    if (current !== seen) due = checksAfterStart;
    seen = current;
    checks++;
    if (guard.isUrgent || checks % guard.checksBetween === 0) due ||= 1;
    if (due === 0) return;
    // A failure stays due, so the next check cannot report a false success.
    await guard.apply();
    due--;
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
