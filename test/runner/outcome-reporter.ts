/** A vitest reporter that writes failures to a file for `pileus test`. */
import * as fs from 'node:fs';
import { stripVTControlCharacters } from 'node:util';
import type { Reporter, SerializedError, TestModule } from 'vitest/node';
import { kindOf } from './kinds.ts';
import { type FileOutcome, type Outcome, type Problem, withRunFailure } from './outcome.ts';
import { labelOf } from './test-files.ts';

export class OutcomeReporter implements Reporter {
  readonly #path: string;
  readonly #running = new Set<TestModule>();
  readonly #files: FileOutcome[] = [];
  readonly #problems: Problem[] = [];

  constructor(path: string) {
    this.#path = path;
  }

  onTestModuleStart(module: TestModule): void {
    this.#running.add(module);
    this.#writeUnfinished();
  }

  onTestModuleEnd(module: TestModule): void {
    this.#running.delete(module);
    const { file, problems } = outcomeOf(module);
    this.#files.push(file);
    this.#problems.push(...problems);
    this.#writeUnfinished();
  }

  onTestRunEnd(_modules: readonly TestModule[], unhandled: readonly SerializedError[]): void {
    const problems = [...this.#problems, ...problemsOf('outside any test', unhandled)];
    this.#write({ files: this.#files, failedOutside: unhandled.length, problems });
  }

  /** A run that is ended early still reports what failed, and what was running. */
  #writeUnfinished(): void {
    const running = [...this.#running].map((one) => one.relativeModuleId).join(', ');
    const sofar = { files: this.#files, failedOutside: 0, problems: this.#problems };
    this.#write(withRunFailure(sofar, `ended early; running: ${running || 'nothing'}`));
  }

  #write(outcome: Outcome): void {
    fs.writeFileSync(`${this.#path}.new`, JSON.stringify(outcome));
    fs.renameSync(`${this.#path}.new`, this.#path);
  }
}

function outcomeOf(module: TestModule): { file: FileOutcome; problems: Problem[] } {
  const path = module.relativeModuleId;
  const inState = (state: 'passed' | 'failed' | 'skipped') => [...module.children.allTests(state)];
  const outsideTests = [
    ...problemsOf(path, module.errors()),
    ...[...module.children.allSuites()].flatMap((suite) =>
      problemsOf(`${path} > ${suite.fullName}`, suite.errors()),
    ),
  ];
  const inTests = inState('failed').flatMap((test) =>
    problemsOf(`${path} > ${test.fullName}`, test.result().errors ?? []),
  );
  const { duration, collectDuration } = module.diagnostic();
  const { processorSeconds = 0 } = module.meta();
  const file = {
    path,
    label: labelOf({ kind: kindOf(path), onPostgresql: module.project.name === 'postgresql' }),
    passed: inState('passed').length,
    failed: inState('failed').length + outsideTests.length,
    skipped: inState('skipped').map((test) => test.fullName),
    seconds: (duration + collectDuration) / 1000,
    processorSeconds,
  };
  return { file, problems: [...inTests, ...outsideTests] };
}

const problemsOf = (where: string, errors: readonly SerializedError[]): Problem[] =>
  errors.map((error) => ({ where, message: stripVTControlCharacters(describe(error)) }));

/** A failed property has its assertion in the cause. */
function describe({ stack, name, message, diff, cause }: SerializedError): string {
  const causes =
    typeof cause !== 'object' || cause === null ? [] : [`Caused by: ${describe(cause)}`];
  return [stack ?? `${name}: ${message}`, ...(diff === undefined ? [] : [diff]), ...causes].join(
    '\n',
  );
}
