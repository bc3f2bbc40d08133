/** A warm process that runs tests on mutated code. It is replaced when a mutant ruins it. */
import { type ChildProcess, fork } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Failure } from '#common/failure';
import { statFieldsOf } from '#common/system/processes';
import { bufferFlags } from '#server/process/supervisor';

export interface Cost {
  readonly processorMs: number;
  /** Spent waiting for timers, files and sockets. */
  readonly idleMs: number;
}

export interface Trial {
  /** An absolute path. */
  readonly file: string;
  /** Indexes into the file's tests. Without them, all run. */
  readonly only?: readonly number[];
  readonly mutant?: number | undefined;
  readonly hitsMax: number;
  readonly costMax: Cost;
}

export interface TestTrace {
  readonly index: number;
  readonly cost: Cost;
  /** See `MutantSwitch`. */
  readonly hits: ReadonlyMap<number, number>;
}

export interface TrialResult {
  /** The first error, or `hung`, `looped`, `endless`, `exited` or `unhandled`. */
  readonly failure: string | undefined;
  readonly cost: Cost;
  /** Those that passed. */
  readonly tests: readonly TestTrace[];
}

const flags = ['--min-semi-space-size=64', '--max-old-space-size=2048', '--no-warnings'];
/** Failed tests leave timers and sockets behind, and every trial leaves a module. */
const trialsMax = 1500;
/** Beyond the trial's own limit, which a process that never yields cannot enforce. */
const blockedMsMax = 2000;

export class TrialProcess {
  private readonly scripts: ReadonlyMap<string, string>;
  private readonly folder = fs.mkdtempSync(join(tmpdir(), 'pileus-mutants-'));
  private child: ChildProcess | undefined;
  private trials = 0;

  /** `scripts` has the mutated code, by absolute path. */
  constructor(scripts: ReadonlyMap<string, string>) {
    this.scripts = scripts;
  }

  /** The next trial pays for loading the modules. */
  get isCold(): boolean {
    return this.child === undefined;
  }

  async run(trial: Trial): Promise<TrialResult> {
    const child = this.child ?? (await this.start());
    const endMs = processorMsOf(child) + trial.costMax.processorMs + blockedMsMax;
    const watchdog = setInterval(() => processorMsOf(child) > endMs && this.stop(), 500);
    child.send(trial);
    const result = await replyOf<TrialResult>(child);
    clearInterval(watchdog);
    const failure = child.killed ? 'endless' : 'exited';
    const mayRunOn = result?.failure === 'endless' || result?.failure === 'looped';
    if (result === undefined || mayRunOn || ++this.trials > trialsMax) this.stop();
    return result ?? { failure, cost: trial.costMax, tests: [] };
  }

  stop(): void {
    this.child?.kill('SIGKILL');
    this.child = undefined;
  }

  async close(): Promise<void> {
    const ended = this.child && replyOf(this.child);
    this.stop();
    await ended;
    fs.rmSync(this.folder, { recursive: true, force: true });
  }

  private async start(): Promise<ChildProcess> {
    const child = fork(join(import.meta.dirname, 'trial-worker.ts'), {
      execArgv: [...flags, ...bufferFlags],
      env: { ...process.env, TMPDIR: this.folder },
      serialization: 'advanced',
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    });
    [this.child, this.trials] = [child, 0];
    if ((await replyOf(child)) !== undefined) {
      child.send(this.scripts);
      return child;
    }
    const message = 'The process for mutants did not start. Its error is printed above';
    throw new Failure('bug', 'no-trial-process', message);
  }
}

/** Undefined if the process ends first. */
function replyOf<T>(child: ChildProcess): Promise<T | undefined> {
  return new Promise((resolve) => {
    const settle = (reply?: T) => {
      child.off('message', settle).off('exit', ended);
      resolve(reply);
    };
    const ended = () => settle();
    child.on('message', settle).on('exit', ended);
  });
}

/** The kernel counts in hundredths of a second. */
function processorMsOf({ pid = 0 }: ChildProcess): number {
  const [user = 0, system = 0] = statFieldsOf(pid).slice(11, 13).map(Number);
  return (user + system) * 10;
}
