/** A shell on a guest's serial console. */

import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '#common/testing/until';
import { ConsoleClient } from './console-client.ts';
import type { ProjectClient } from './project-client.ts';

/** Between two attempts to log in. */
const loginPauseMs = 2_000;
/** The guest's status messages, which interleave with any output. */
const announcement = /^pileus-guest .*\n/gm;

export class SerialShell {
  private readonly line: ConsoleClient;

  private constructor(line: ConsoleClient) {
    this.line = line;
  }

  /** Gets a shell prompt, whether the guest is still booting or already logged in. */
  static async open(client: ProjectClient, serverId: string, password = ''): Promise<SerialShell> {
    const { remote_console } = await client.call<{ remote_console: { url: string } }>(
      'POST',
      `/compute/v2.1/servers/${serverId}/remote-consoles`,
      { remote_console: { protocol: 'serial', type: 'serial' } },
    );
    const line = new ConsoleClient(remote_console.url);
    await until(() => line.ready);
    const guest = new SerialShell(line);
    await guest.login(password);
    return guest;
  }

  /** Retries, because a starting getty drops input. To a shell the name is a harmless command. */
  private async login(password: string): Promise<void> {
    const hasPrompt = async () => {
      this.line.write('root\n');
      await sleep(loginPauseMs);
      if (this.line.take(/Password: /) !== undefined) {
        this.line.write(`${password}\n`);
        await sleep(loginPauseMs);
      }
      return this.line.take(/root@[^:\s]+:[^#\n]*# /) !== undefined;
    };
    await until(hasPrompt, (found) => found || !this.line.ready);
  }

  /** Returns the command's output. Fails unless it succeeds. */
  async run(command: string): Promise<string> {
    // The markers are split, so that the echoed command does not match them.
    this.line.write(`echo BEG''IN; ${command}; echo "EN""D $?"\n`);
    await this.line.receive(/BEGIN\r\n/);
    const answer = await this.line.receive(/.*?END \d+\r\n/s);
    const [, printed = '', status] = /^(.*?)END (\d+)/s.exec(answer) ?? [];
    if (status !== '0') throw new Error(`${command}: status ${status}: ${printed}`);
    return printed.replaceAll('\r', '').replaceAll(announcement, '').trim();
  }

  close(): void {
    this.line.close();
  }
}
