/** Runs the commands of the demo with bash, and prints each with its output and duration. */

import { spawn } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { Failure } from '#common/failure';
import { withoutClientVariables } from '../client-variables.ts';

export interface ShellOptions {
  readonly folder: string;
  readonly say: (line: string) => void;
  readonly progressMs?: number;
}

export interface LineOptions {
  /** Prints neither the command nor its output. */
  readonly quietly?: boolean;
  readonly timeoutMs?: number;
}

/** Only for hangs: on an overloaded machine, even starting `openstack` can take minutes. */
const timeoutMs = 900_000;
const outputBytesMax = 1024 * 1024;

export const demoFailure = (cause: string): Failure =>
  new Failure(
    'unreachable',
    'demo-command-failed',
    `${cause}. Run pileus demo --keep to keep the cloud's logs`,
  );

export class Shell {
  private readonly options: ShellOptions;
  /** Added to the environment of every command. */
  readonly variables: Record<string, string> = {};

  constructor(options: ShellOptions) {
    this.options = options;
  }

  /** Returns the command's output. Fails unless it exits with 0. */
  async line(text: string, options: LineOptions = {}): Promise<string> {
    const { say } = this.options;
    if (options.quietly !== true) say(`\n$ ${text}`);
    const startedMs = performance.now();
    const limitMs = options.timeoutMs ?? timeoutMs;
    const { out, problem } = await this.withProgress(
      () => 'the command',
      () => this.run(text, limitMs),
    );
    const seconds = ((performance.now() - startedMs) / 1000).toFixed(1);
    if (problem !== undefined) throw demoFailure(`The command \`${text}\` ${problem}`);
    const printed = out.trim();
    if (options.quietly !== true) say(`${printed === '' ? '' : `${printed}\n`}(${seconds} s)`);
    return printed;
  }

  until(text: string, subject: string, withinMs = timeoutMs): Promise<string> {
    return this.waitFor(subject, withinMs, async (leftMs) => {
      const { out, problem } = await this.run(text, leftMs);
      return problem === undefined
        ? { result: out.trim() }
        : { state: `the last attempt ${problem}` };
    });
  }

  /** Polls until there is a result. A poll may take all the time that is left. */
  waitFor<T>(
    subject: string,
    withinMs: number,
    poll: (leftMs: number) => Promise<{ readonly result: T } | { readonly state: string }>,
  ): Promise<T> {
    const untilMs = performance.now() + withinMs;
    let status = subject;
    return this.withProgress(
      () => status,
      async () => {
        for (let leftMs = withinMs; leftMs > 0; leftMs = untilMs - performance.now()) {
          const answer = await poll(Math.ceil(leftMs));
          if ('result' in answer) return answer.result;
          status = `${subject} (${answer.state})`;
          await sleep(250);
        }
        throw demoFailure(`The demo timed out after ${withinMs / 1000} s waiting for ${status}`);
      },
    );
  }

  private async withProgress<T>(subject: () => string, work: () => Promise<T>): Promise<T> {
    const { say, progressMs = 15_000 } = this.options;
    const startedMs = performance.now();
    const timer = setInterval(
      () =>
        say(`  ${Math.round((performance.now() - startedMs) / 1000)} s: waiting for ${subject()}`),
      progressMs,
    );
    try {
      return await work();
    } finally {
      clearInterval(timer);
    }
  }

  private run(
    text: string,
    limitMs: number,
  ): Promise<{ readonly out: string; readonly problem?: string }> {
    return new Promise((resolve, reject) => {
      const child = spawn('bash', ['-c', text], {
        cwd: this.options.folder,
        env: { ...withoutClientVariables(process.env), ...this.variables },
        stdio: ['ignore', 'pipe', 'pipe'],
        timeout: limitMs,
      });
      let [out, err] = ['', ''];
      child.stdout.on('data', (chunk: Buffer) => {
        out = (out + chunk.toString('utf8')).slice(-outputBytesMax);
      });
      child.stderr.on('data', (chunk: Buffer) => {
        err = (err + chunk.toString('utf8')).slice(-outputBytesMax);
      });
      child.on('error', reject);
      child.on('exit', () => {
        if (!child.killed) return;
        // Other processes of a pipeline may hold the pipes open.
        child.stdout.destroy();
        child.stderr.destroy();
      });
      child.on('close', (code, signal) => {
        const end = child.killed
          ? `timed out after ${limitMs / 1000} s`
          : `ended with ${signal ?? `exit code ${code}`}`;
        const output = err.trim() || out.trim();
        resolve(code === 0 ? { out } : { out, problem: output === '' ? end : `${end}: ${output}` });
      });
    });
  }
}
