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

export class GuardSchedule {
  private readonly checksBetween: number;
  private readonly apply: () => Promise<void>;
  private checks = 0;
  private unsettled = 0;

  constructor(checksBetween: number, apply: () => Promise<void>) {
    this.checksBetween = checksBetween;
    this.apply = apply;
  }

  /** A failure is due again at the next check, which therefore cannot report a false success. */
  async check({ started, isUrgent = false }: { started: boolean; isUrgent?: boolean }) {
    if (started) this.unsettled = checksAfterStart;
    this.checks++;
    if (isUrgent || this.checks % this.checksBetween === 0) this.unsettled ||= 1;
    if (this.unsettled === 0) return;
    await this.apply();
    this.unsettled--;
  }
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
