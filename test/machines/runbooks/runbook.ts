/**
 * The runbooks of docs/operator/runbooks.md, block by block. A `text` block is part of what
 * `pileus status` prints. In a `sh` block, a comment names the machine for the commands below it.
 */
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { expect } from 'vitest';
import { until } from '#common/testing/until';
import { launcher, type RunResult, root } from '../../support/cloud.ts';
import type { TestMachine } from '../../support/machines/test-machine.ts';
import type { TestMachines } from '../../support/machines/test-machines.ts';

export interface Block {
  readonly language: string;
  readonly lines: readonly string[];
}

/** Ends a step that hangs, so that the remaining runbooks still run. */
export const stepLimit = { timeoutMs: 90_000 };

/** The blocks below each heading. The introduction has the title ''. */
export function readRunbooks(): Map<string, Block[]> {
  const page = fs.readFileSync(join(root, 'docs/operator/runbooks.md'), 'utf8');
  return new Map(
    `\n${page}`.split(/^## /m).map((section) => [
      section.slice(0, section.indexOf('\n')),
      [...section.matchAll(/^ *```(\w*)\n(.*?)^ *```/gms)].map(([, language = '', body = '']) => ({
        language,
        lines: body.trim().split(/\n */),
      })),
    ]),
  );
}

export class Runbook {
  /** What the operator would type in place of the page's examples. */
  readonly values = new Map<string, string>();
  /** The blocks that have not been used yet. */
  readonly rest: Block[];
  private readonly machines: TestMachines;

  constructor(blocks: readonly Block[], machines: TestMachines) {
    this.rest = [...blocks];
    this.machines = machines;
  }

  /** Waits until `status` on that machine prints the next block. */
  async expectStatus(machine: TestMachine): Promise<void> {
    const text = this.fillIn(this.take('text').join('\n'));
    await until(async () => {
      const { problems, repaired } = await machine.status();
      expect([...problems, ...repaired].join('\n')).toContain(text);
    }, stepLimit);
    expect((await this.type(machine, 'pileus status')).stdout).toContain(text);
  }

  /** Runs the next block, and returns what it printed. */
  async run(): Promise<string> {
    let [targets, printed]: [readonly TestMachine[], string] = [[], ''];
    for (const line of this.take('sh')) {
      const [, name] = /^# on (?:the new )?(.+)/.exec(line) ?? [];
      if (name !== undefined) {
        targets = name === 'each member' ? this.machines.all : [this.machines.get(name)];
        continue;
      }
      expect(targets, `the machine for ${line}`).not.toEqual([]);
      for (const machine of targets) {
        const { code, stdout, stderr } = await this.type(machine, line);
        const expected = Number(/#.* exits with (\d+)/.exec(line)?.[1] ?? 0);
        expect(code, `${machine.name}$ ${line}\n${stdout}${stderr}`).toBe(expected);
        const [, token] = / join (pileus-\S+)/.exec(stdout) ?? [];
        if (token !== undefined) this.values.set('TOKEN', token);
        printed += stdout + stderr;
      }
    }
    return printed;
  }

  private async type(machine: TestMachine, line: string): Promise<RunResult> {
    const [a = '', b = ''] = machine.disks.map(({ mountPoint }) => mountPoint);
    const command = this.fillIn(line).replace('/disks/a', a).replace('/disks/b', b);
    const env = { PILEUS_DATA: machine.data, PATH: `${dirname(launcher)}:${process.env.PATH}` };
    const ran = await machine.run(['sh', '-c', command], { env, ...stepLimit });
    const time = new Date().toISOString();
    console.log(`${time} ${machine.name}$ ${line}\n${ran.stdout}${ran.stderr}`);
    return ran;
  }

  private fillIn(text: string): string {
    return text.replace(/\S+/g, (word) => this.values.get(word) ?? word);
  }

  private take(language: string): readonly string[] {
    const block = this.rest.shift();
    expect(block?.language, 'the next block of the runbook').toBe(language);
    return block?.lines ?? [];
  }
}
