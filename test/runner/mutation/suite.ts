/**
 * Stands in for `vitest` in the test files of a mutation run, so that a warm process can run one
 * test in milliseconds. Assertions are vitest's own. Tests run one after another.
 */
import { expect } from 'vitest';

export { assert, expect, vi } from 'vitest';

type Body = (...args: unknown[]) => unknown;
type Hook = 'beforeAll' | 'afterAll' | 'beforeEach' | 'afterEach';

interface Suite {
  readonly hooks: Record<Hook, Body[]>;
}

export interface Test {
  readonly title: string;
  /** Outermost first. */
  readonly suites: readonly Suite[];
  readonly body: Body;
}

const createSuite = (): Suite => ({
  hooks: { beforeAll: [], afterAll: [], beforeEach: [], afterEach: [] },
});

let enclosing: Suite[] = [];
let declared: Test[] = [];
let finishing: Body[] = [];

Object.assign(expect, { soft: expect });
// Some matchers and the fake timers read the settings of vitest's own worker.
Object.assign(globalThis, { __vitest_worker__: { config: {} } });

/** Options and timeouts are left out. */
function declarer(declare: (title: string, body: Body) => void) {
  const one = (title: string, ...rest: unknown[]) => {
    const body = rest.find((argument): argument is Body => typeof argument === 'function');
    if (body !== undefined) declare(title, body);
  };
  const table =
    (argumentsOf: (row: unknown) => unknown[]) =>
    (rows: readonly unknown[]) =>
    (title: string, ...rest: unknown[]) => {
      const body = rest.find((argument) => typeof argument === 'function');
      for (const row of rows) one(title, () => body?.(...argumentsOf(row)));
    };
  const each = (rows: readonly unknown[]) =>
    table((row) => (Array.isArray(row) && rows.every(Array.isArray) ? row : [row]))(rows);
  const tables = Object.assign(one, { each, for: table((row) => [row, context]) });
  return Object.assign(tables, { concurrent: tables });
}

export const test = declarer((title, body) => declared.push({ title, suites: enclosing, body }));
export const it = test;
export const describe = declarer((_, body) => {
  const outer = enclosing;
  enclosing = [...outer, createSuite()];
  body();
  enclosing = outer;
});

const hook = (name: Hook) => (body: Body) => void enclosing.at(-1)?.hooks[name].push(body);
export const beforeAll = hook('beforeAll');
export const afterAll = hook('afterAll');
export const beforeEach = hook('beforeEach');
export const afterEach = hook('afterEach');
export const onTestFinished = (body: Body): void => void finishing.push(body);
/** Such hooks only explain a failure. */
export const onTestFailed = (): void => undefined;
const context = { expect, onTestFinished, onTestFailed };

let loads = 0;

/** Evaluates the file anew, so that its variables and fixtures are fresh. */
export async function collect(url: string): Promise<readonly Test[]> {
  [enclosing, declared] = [[createSuite()], []];
  await import(`${url}?load=${loads++}`);
  return declared;
}

/** Runs tests in their order, with the hooks of their suites. */
export class TestRun {
  private readonly open: { readonly suite: Suite; readonly ending: Body[] }[] = [];

  async enter({ suites }: Test): Promise<void> {
    while (this.open.some(({ suite }) => !suites.includes(suite))) await this.leaveSuite();
    for (const suite of suites.slice(this.open.length)) {
      const ending = [...suite.hooks.afterAll];
      this.open.push({ suite, ending });
      await begin(suite.hooks.beforeAll, ending);
    }
  }

  async run({ suites, body }: Test): Promise<void> {
    const ofTest: Body[] = [];
    const ending = suites.flatMap(({ hooks }) => hooks.afterEach);
    finishing = ofTest;
    try {
      await begin(
        suites.flatMap(({ hooks }) => hooks.beforeEach),
        ending,
      );
      await body(context);
    } finally {
      await end([...ofTest, ...ending]);
    }
  }

  async close(): Promise<void> {
    while (this.open.length > 0) await this.leaveSuite();
  }

  private leaveSuite = () => end(this.open.pop()?.ending ?? []);
}

/** A hook may return the function that undoes it. */
async function begin(hooks: readonly Body[], ending: Body[]): Promise<void> {
  for (const body of hooks) {
    const undo = await body(context);
    if (typeof undo === 'function') ending.push(() => undo());
  }
}

async function end(hooks: readonly Body[]): Promise<void> {
  for (const body of hooks.toReversed()) await body(context);
}
