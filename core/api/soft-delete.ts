/** `?retire_for=SECONDS`: soft deletion of a server or volume, which stays restorable that long. */
import type { Failure } from '#common';

const secondsMax = 30 * 86_400;

export function requestedSoftDeleteMs(
  query: URLSearchParams,
  refusal: (why: string) => Failure,
): number | undefined {
  const text = query.get('retire_for');
  if (text === null) return undefined;
  const seconds = /^\d+$/.test(text) ? Number(text) : 0;
  if (seconds >= 1 && seconds <= secondsMax) return seconds * 1_000;
  throw refusal(`retire_for must be a number of seconds from 1 to ${secondsMax}.`);
}
