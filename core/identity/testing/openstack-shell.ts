/** A long-lived interactive `openstack` for tests, because its startup is slow. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';

export class OpenStackShell {
  private readonly child: ChildProcessWithoutNullStreams;
  private output = '';
  private errors = '';
  private commandCount = 0;
  private wake: (() => void) | undefined;
  private ended = false;

  constructor(env: Record<string, string>) {
    this.child = spawn('openstack', [], { env: { PYTHONUNBUFFERED: '1', ...env } });
    this.child.stdout.on('data', (bytes) => this.onOutput(() => (this.output += bytes)));
    this.child.stderr.on('data', (bytes) => this.onOutput(() => (this.errors += bytes)));
    this.child.on('close', () => this.onOutput(() => (this.ended = true)));
  }

  /** Returns standard output; throws if the command printed an error. */
  async run(command: string): Promise<string> {
    const { output, errors } = await this.send(command);
    if (errors !== '') throw new Error(`openstack ${command}: ${errors}`);
    return output;
  }

  async fail(command: string): Promise<string> {
    const { output, errors } = await this.send(command);
    if (errors === '') throw new Error(`openstack ${command} did not fail: ${output}`);
    return errors;
  }

  async json(command: string): Promise<unknown> {
    return JSON.parse(await this.run(`${command} -f json`));
  }

  async close(): Promise<void> {
    this.child.stdin.end();
    while (!this.ended) await this.more();
  }

  private async send(command: string): Promise<{ output: string; errors: string }> {
    const mark = `@@${this.commandCount++}@@`;
    this.output = '';
    this.errors = '';
    // The marker goes to both streams, since either may arrive later.
    this.child.stdin.write(`${command}\n!sh -c "echo ${mark}; echo ${mark} 1>&2"\n`);
    while (!this.output.includes(mark) || !this.errors.includes(mark)) {
      if (this.ended) throw new Error(`openstack ended: ${this.errors}`);
      await this.more();
    }
    const printed = this.output.slice(0, this.output.indexOf(mark));
    const errors = this.errors.slice(0, this.errors.indexOf(mark)).trim();
    // Each command's output starts with the prompt.
    const output = printed.replaceAll(/^\(openstack\) /gm, '').trim();
    return { output, errors };
  }

  private onOutput(note: () => void): void {
    note();
    this.wake?.();
  }

  private more(): Promise<void> {
    return new Promise((resolve) => {
      this.wake = resolve;
    });
  }
}
