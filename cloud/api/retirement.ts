/** `?retire_for=SECONDS`: the deletion of a server or volume that stays restorable for that long, and is in nobody's way meanwhile. */
import type { Failure } from '#common';

const secondsMax = 30 * 86_400;

/** Undefined when the request does not ask for it. */
export function retirementMs(
  query: URLSearchParams,
  refusal: (why: string) => Failure,
): number | undefined {
  const given = query.get('retire_for');
  if (given === null) return undefined;
  const seconds = /^\d+$/.test(given) ? Number(given) : 0;
  if (seconds >= 1 && seconds <= secondsMax) return seconds * 1_000;
  throw refusal(`retire_for must be a number of seconds from 1 to ${secondsMax}.`);
}
