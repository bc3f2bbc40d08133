/** Matches user patterns on RE2, or with a timeout if they use lookaround or backreferences. */
import { type Context, createContext, Script } from 'node:vm';
import { RE2JS, RE2JSSyntaxException } from 're2js';
import { threadProcessorMs } from '#common';
import { limitExceeded, perJob, requireThread, spend } from './meter.ts';
import { problem } from './problem.ts';

const timeoutMs = 200;

/** The timeout is wall time. A match that got less processor time than this was starved. */
const starvedMs = timeoutMs / 2;
const attemptsMax = 5;

/** The minimum cost of a run of JavaScript's engine, which starts a watchdog thread. */
const slowMatchValues = 500;

const programs = perJob<string, RE2JS | undefined>();

function compiled(pattern: string): RE2JS | undefined {
  return programs(pattern, () => {
    // Flags, Unicode classes and large counts make a short pattern slow to compile.
    if (pattern.length > 200 || /\(\?[^:]|\\[pPx]|\{\d*,?\d{4}|\}\)+[*+?]?\{/.test(pattern))
      requireThread();
    spend(50 + 4 * pattern.length);
    try {
      const program = RE2JS.compile(pattern);
      spend(4 * program.programSize());
      return program;
    } catch (error) {
      if (error instanceof RE2JSSyntaxException) return undefined;
      throw error;
    }
  });
}

const verdicts = perJob<string, Map<string, boolean>>();

/** Whether the whole text matches. The pattern has Python's syntax. */
export function matches(pattern: string, text: string): boolean {
  const known = verdicts(pattern, () => new Map());
  return known.getOrInsertComputed(text, () => match(pattern, text));
}

function match(pattern: string, text: string): boolean {
  const program = compiled(pattern.replaceAll('\\Z', '\\z'));
  if (program === undefined) return matchesSlowly(pattern, text);
  spend(10 + text.length * (1 + program.programSize() / 32));
  return program.matches(text);
}

/** The texts that begin with a match; none if the pattern is invalid. */
export function startingWith(pattern: string, texts: readonly string[]): string[] {
  const program = compiled(pattern.slice(0, 255));
  return texts.filter((text) => program?.matcher(text).lookingAt());
}

const test = new Script('new RegExp("^(?:" + pattern + ")$").test(text)');
let context: Context | undefined;

function matchesSlowly(pattern: string, text: string): boolean {
  const translated = pattern
    .replaceAll('(?P<', '(?<')
    .replace(/\(\?P=(\w+)\)/g, '\\k<$1>')
    .replaceAll('\\Z', '$')
    .replaceAll('\\A', '^');
  requireThread();
  spend(slowMatchValues + translated.length + text.length / 8);
  context ??= createContext();
  try {
    Object.assign(context, { pattern: translated, text });
    return runTest(context);
  } catch (error) {
    if (isTimeout(error))
      throw limitExceeded(
        `The pattern "${pattern}" takes more than ${timeoutMs} ms to match. Simplify it.`,
      );
    const why = error instanceof Error ? error.message : 'its syntax is invalid';
    throw problem(`The pattern "${pattern}" cannot be used: ${why}`);
  } finally {
    // The text may be a secret.
    context.text = '';
  }
}

function runTest(context: Context): boolean {
  for (let attempt = 1; ; attempt++) {
    const startedMs = threadProcessorMs();
    try {
      return test.runInContext(context, { timeout: timeoutMs * attempt }) === true;
    } catch (error) {
      const wasStarved = isTimeout(error) && threadProcessorMs() - startedMs < starvedMs;
      if (!wasStarved || attempt === attemptsMax) throw error;
    }
  }
}

const isTimeout = (error: unknown): boolean =>
  (error as { code?: string }).code === 'ERR_SCRIPT_EXECUTION_TIMEOUT';
