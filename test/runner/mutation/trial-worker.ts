/** The program of `TrialProcess`. It loads the mutated code in place of the files on disk. */
import { flushCompileCache, registerHooks, stripTypeScriptTypes } from 'node:module';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { fileURLToPath, pathToFileURL } from 'node:url';
import '../compare-bytes.ts';
import '../properties.ts';
import { loadModulesDirectly } from '../load-modules.ts';
import { MutantSwitch } from './mutant-switch.ts';
import { collect, TestRun } from './suite.ts';
import type { Cost, TestTrace, Trial, TrialResult } from './trial-process.ts';

// Real timers, whatever a test does to them.
const { setInterval, clearInterval } = globalThis;
const checkEveryMs = 100;
const mutants = new MutantSwitch();
Object.assign(globalThis, { $mutants: mutants });

let hasUnhandled = false;
process.on('uncaughtException', () => {
  hasUnhandled = true;
});
process.on('disconnect', () => process.exit());

process.once('message', (scripts: Map<string, string>) => {
  serve(scripts);
  process.on('message', async (trial: Trial) => process.send?.(await runBounded(trial)));
});
process.send?.('ready');

/** `scripts` is by path. It also caches the test files, which are loaded for every trial. */
function serve(scripts: Map<string, string>): void {
  loadModulesDirectly();
  const suite = new URL('suite.ts', import.meta.url).href;
  registerHooks({
    resolve: (specifier, context, next) =>
      specifier === 'vitest' ? { url: suite, shortCircuit: true } : next(specifier, context),
    load(url, context, next) {
      const path = url.startsWith('file:') ? fileURLToPath(url) : '';
      if (path.endsWith('.test.ts') && !scripts.has(path))
        scripts.set(path, stripTypeScriptTypes(String(next(url, context).source)));
      const source = scripts.get(path);
      return source === undefined
        ? next(url, context)
        : { format: 'module', source, shortCircuit: true };
    },
  });
}

/** Waiting for a processor is neither, so the limits also hold on a busy machine. */
function costSince(start?: Cost): Cost {
  const { user, system } = process.cpuUsage();
  return {
    processorMs: (user + system) / 1000 - (start?.processorMs ?? 0),
    idleMs: performance.nodeTiming.idleTime - (start?.idleMs ?? 0),
  };
}

async function runBounded(trial: Trial): Promise<TrialResult> {
  const start = costSince();
  hasUnhandled = false;
  const exceeded = Promise.withResolvers<Omit<TrialResult, 'cost'>>();
  const timer = setInterval(() => {
    const { processorMs, idleMs } = costSince(start);
    if (mutants.hasLooped) exceeded.resolve({ failure: 'looped', tests: [] });
    if (processorMs > trial.costMax.processorMs)
      exceeded.resolve({ failure: 'endless', tests: [] });
    if (idleMs > trial.costMax.idleMs) exceeded.resolve({ failure: 'hung', tests: [] });
  }, checkEveryMs);
  const result = await Promise.race([run(trial), exceeded.promise]);
  clearInterval(timer);
  // Node.js reports unhandled rejections after the microtasks.
  await nextTurn();
  const unhandled = hasUnhandled ? 'unhandled' : undefined;
  const failure = result.failure ?? (mutants.hasLooped ? 'looped' : unhandled);
  mutants.activate(undefined, 0);
  // This process ends by a signal.
  if (trial.only === undefined) flushCompileCache();
  return { tests: result.tests, failure, cost: costSince(start) };
}

async function run({ file, only, mutant, hitsMax }: Trial): Promise<Omit<TrialResult, 'cost'>> {
  const tests: TestTrace[] = [];
  const testRun = new TestRun();
  let failure: string | undefined;
  const fail = (error: unknown) => {
    failure ??= String(error);
  };
  mutants.activate(mutant, hitsMax);
  try {
    for (const [index, test] of (await collect(pathToFileURL(file).href)).entries()) {
      if (only !== undefined && !only.includes(index)) continue;
      await testRun.enter(test);
      const start = costSince();
      await testRun.run(test).catch((error) => fail(`${test.title}: ${error}`));
      if (failure !== undefined) break;
      tests.push({ index, cost: costSince(start), hits: mutants.hits });
      mutants.hits = new Map();
    }
  } catch (error) {
    fail(error);
  }
  await testRun.close().catch(fail);
  return { tests, failure };
}
