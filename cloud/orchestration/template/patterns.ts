/**
 * Patterns that people write, tried on texts that people write. Most are read by an engine whose time grows with the text alone; those that look ahead or
 * back need JavaScript's own, which is ended when it takes too long.
 */
import { runInNewContext } from 'node:vm';
import { RE2JS, RE2JSSyntaxException } from 're2js';
import { problem } from './problem.ts';

const timeoutMs = 200;

/** Whether the whole text matches; in Python's spelling. */
export function matches(pattern: string, text: string): boolean {
  try {
    return RE2JS.compile(pattern.replaceAll('\\Z', '\\z')).matches(text);
  } catch (error) {
    if (!(error instanceof RE2JSSyntaxException)) throw error;
    return matchesSlowly(pattern, text);
  }
}

/** A test of whether a text begins with a match; nothing matches what is not a pattern. */
export function startMatcher(pattern: string): (text: string) => boolean {
  try {
    const compiled = RE2JS.compile(pattern.slice(0, 255));
    return (text) => compiled.matcher(text).lookingAt();
  } catch (error) {
    if (error instanceof RE2JSSyntaxException) return () => false;
    throw error;
  }
}

function matchesSlowly(pattern: string, text: string): boolean {
  const translated = pattern
    .replaceAll('(?P<', '(?<')
    .replace(/\(\?P=(\w+)\)/g, '\\k<$1>')
    .replaceAll('\\Z', '$')
    .replaceAll('\\A', '^');
  try {
    return (
      runInNewContext(
        'new RegExp("^(?:" + pattern + ")$").test(text)',
        { pattern: translated, text },
        { timeout: timeoutMs },
      ) === true
    );
  } catch (error) {
    const why = error instanceof Error ? error.message : 'it cannot be read';
    throw problem(`The pattern "${pattern}" cannot be used: ${why}`);
  }
}
