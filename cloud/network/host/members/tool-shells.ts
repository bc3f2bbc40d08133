/** Runs tools from resident shells, because each fork of the data plane stalls its requests. */
import { type ChildProcessByStdio, spawn } from 'node:child_process';
import type { Readable, Writable } from 'node:stream';
import type { ToolInvocation, ToolOutput } from '../commands.ts';

type Shell = ChildProcessByStdio<Writable, Readable, null>;

const idleMax = 2;
/** The exit status of `timeout`. */
const timedOut = 124;

const quoted = (argument: string): string => `'${argument.replaceAll("'", `'\\''`)}'`;

export class ToolShells {
  private readonly idle = new Set<Shell>();
  private isClosed = false;

  async launch(launch: ToolInvocation): Promise<ToolOutput> {
    const [shell = this.start()] = this.idle;
    this.idle.delete(shell);
    const result = await runIn(shell, launch);
    if (!this.isClosed && shell.stdin.writable && this.idle.size < idleMax) this.idle.add(shell);
    else shell.stdin.end();
    return result;
  }

  close(): void {
    this.isClosed = true;
    for (const shell of this.idle) shell.stdin.end();
    this.idle.clear();
  }

  /** It exits when its input ends, and so with this process. */
  private start(): Shell {
    const shell = spawn('/bin/sh', [], {
      stdio: ['pipe', 'pipe', 'ignore'],
      env: {},
      detached: true,
    });
    shell.stdout.setEncoding('utf8');
    // `runIn` reports the end of a shell.
    const discard = (): void => void this.idle.delete(shell);
    shell.on('error', discard).on('exit', discard).stdin.on('error', discard);
    return shell;
  }
}

/** The tools print text, so a NUL ends each of the output, the exit status and the errors. */
function runIn(
  shell: Shell,
  { command, env, timeoutMs, outputBytesMax }: ToolInvocation,
): Promise<ToolOutput> {
  const variables = Object.entries(env).map(([name, value]) => `${name}=${quoted(value)}`);
  const limit = `timeout --foreground -k 5 ${timeoutMs / 1_000}`;
  const line = [...variables, limit, ...command.map(quoted)].join(' ');
  return new Promise((resolve) => {
    let text = '';
    const finish = (result: ToolOutput): void => {
      shell.off('close', ended).stdout.off('data', take);
      resolve(result);
    };
    const abandon = (failure: string): void => {
      shell.stdin.destroy();
      shell.stdout.destroy();
      finish({ stdout: '', stderr: '', failure });
    };
    const ended = (): void => abandon('its shell has exited');
    const take = (chunk: string): void => {
      text += chunk;
      const [stdout = '', status, stderr = '', end] = chunk.includes('\0') ? text.split('\0') : [];
      const failure = Number(status) === timedOut ? 'it timed out' : `exit status ${status}`;
      if (text.length > outputBytesMax) abandon('its output is too long');
      else if (end !== undefined) finish({ stdout, stderr, ...(status !== '0' && { failure }) });
    };
    shell.once('close', ended).stdout.on('data', take);
    shell.stdin.write(
      `{ errors=$(${line} 2>&1 >&3 3>&- </dev/null); } 3>&1; printf '\\000%d\\000%s\\000' $? "$errors"\n`,
    );
  });
}
