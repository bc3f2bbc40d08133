/** Drives an emulated guest through its serial console. */
import { type ChildProcess, spawn } from 'node:child_process';
import { pollUntil, systemClock } from '#common';

/** Generous, because emulation is slow on a loaded machine. */
export const BOOT_MS = 120_000;
export const COMMAND_MS = 30_000;

export class Guest {
  #console = '';
  #readTo = 0;
  readonly #process: ChildProcess;
  readonly #ended: Promise<number | null>;

  constructor(args: readonly string[]) {
    const fixed = [
      '-accel',
      'tcg',
      '-m',
      '256',
      '-display',
      'none',
      '-serial',
      'stdio',
      '-no-reboot',
    ];
    this.#process = spawn('qemu-system-x86_64', [...fixed, ...args], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    this.#process.stdout?.on('data', (bytes: Buffer) => {
      this.#console += bytes.toString('latin1');
    });
    this.#ended = new Promise((resolve) => this.#process.once('exit', resolve));
  }

  get console(): string {
    return this.#console;
  }

  get isRunning(): boolean {
    return this.#process.exitCode === null && this.#process.signalCode === null;
  }

  /** Searches the whole console of this boot, because messages appear in any order. */
  async waitForOutput(pattern: RegExp, timeoutMs: number): Promise<string> {
    return (await this.#find(pattern, 0, timeoutMs))[0];
  }

  /** Waits for text after the previous match, and returns the new match. */
  async #answer(pattern: RegExp): Promise<RegExpExecArray> {
    const match = await this.#find(pattern, this.#readTo, COMMAND_MS);
    this.#readTo += match.index + match[0].length;
    return match;
  }

  async #find(pattern: RegExp, from: number, timeoutMs: number): Promise<RegExpExecArray> {
    const polling = { clock: systemClock, everyMs: 50, limitMs: timeoutMs };
    const match = await pollUntil(polling, () =>
      this.#process.exitCode === null ? (pattern.exec(this.#console.slice(from)) ?? false) : null,
    );
    if (match) return match;
    throw new Error(
      `timed out waiting for ${pattern} on the console, which shows:\n${this.#console}`,
    );
  }

  async login(): Promise<void> {
    await this.#answer(/login: /);
    this.#process.stdin?.write('root\n');
    await this.#answer(/root@[^:]+:~# /);
  }

  async shell(command: string): Promise<string> {
    // The markers are split, so that the echoed command does not match them.
    this.#process.stdin?.write(`echo BEG''IN; ${command}; echo "EN""D $?"\n`);
    const [, output, status] = await this.#answer(/BEGIN\r\n(.*?)END (\d+)\r\n/s);
    if (status !== '0') throw new Error(`${command}: status ${status}: ${output}`);
    return (output ?? '').replaceAll('\r', '').trim();
  }

  async poweroff(): Promise<number | null> {
    this.#process.stdin?.write('poweroff\n');
    return await this.#ended;
  }

  async kill(): Promise<void> {
    if (this.#process.exitCode === null) this.#process.kill('SIGKILL');
    await this.#ended;
  }
}
