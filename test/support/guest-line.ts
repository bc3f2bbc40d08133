/** A shell on a guest's serial line, by its server's console address. */

import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '#common/testing/until';
import { ConsoleClient } from './console-client.ts';
import type { ProjectClient } from './project-client.ts';

/** Between two attempts to log in. */
const loginPauseMs = 2_000;
/** The guest says on the same line what happens to it, whatever runs there. */
const announcement = /^pileus-guest .*\n/gm;

export class GuestLine {
  private readonly line: ConsoleClient;

  private constructor(line: ConsoleClient) {
    this.line = line;
  }

  /** To a shell's prompt, whether the guest is still booting or somebody is logged in. */
  static async open(client: ProjectClient, serverId: string, password = ''): Promise<GuestLine> {
    const { remote_console } = await client.call<{ remote_console: { url: string } }>(
      'POST',
      `/compute/v2.1/servers/${serverId}/remote-consoles`,
      { remote_console: { protocol: 'serial', type: 'serial' } },
    );
    const line = new ConsoleClient(remote_console.url);
    await until(() => line.ready);
    const guest = new GuestLine(line);
    await guest.login(password);
    return guest;
  }

  /** A getty that is just coming up loses what it is told; a shell takes the name for a command, and is none the worse. */
  private async login(password: string): Promise<void> {
    const hasPrompt = async () => {
      this.line.say('root\n');
      await sleep(loginPauseMs);
      if (this.line.take(/Password: /) !== undefined) {
        this.line.say(`${password}\n`);
        await sleep(loginPauseMs);
      }
      return this.line.take(/root@[^:\s]+:[^#\n]*# /) !== undefined;
    };
    await until(hasPrompt, (found) => found || !this.line.ready);
  }

  /** What a command prints; fails unless it succeeds. */
  async run(command: string): Promise<string> {
    // Split in what is typed, so that the echo of the typed line is not taken for the answer.
    this.line.say(`echo BEG''IN; ${command}; echo "EN""D $?"\n`);
    await this.line.hear(/BEGIN\r\n/);
    const answer = await this.line.hear(/.*?END \d+\r\n/s);
    const [, printed = '', status] = /^(.*?)END (\d+)/s.exec(answer) ?? [];
    if (status !== '0') throw new Error(`${command}: status ${status}: ${printed}`);
    return printed.replaceAll('\r', '').replaceAll(announcement, '').trim();
  }

  close(): void {
    this.line.close();
  }
}
