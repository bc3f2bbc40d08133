/**
 * Checks that each key of a history is a linearizable register. No two writes have the same value.
 *
 * 1. A write with an unknown outcome may take effect at any later time, or never. If a request saw
 *    its value, it did so before that request ended. Otherwise it matters only to conditions.
 * 2. A read that overlaps nothing, and follows no open write, fixes the state. The history is cut
 *    there, so that the search does not grow with the length of the storm.
 */
import { type Header, type History, timeOf, type Violation, type Write } from './history.ts';
import { findViolation, type Operation, type Value } from './linearizability.ts';

interface KeyRead {
  readonly type: 'read';
  readonly via: string;
  readonly startMs: number;
  readonly endMs: number;
  readonly value: string | null;
}

type Request = KeyRead | Write;

interface Step extends Operation {
  readonly request: Request;
}

const stepsMax = 200_000;
const segmentStepsMin = 32;
const evidenceMax = 12;
/** Stands for every value that no read found, so that the search tries only one such write. */
const unseen = 'a value that nobody read';

export function checkRegisters(history: History): { keys: number; violations: Violation[] } {
  const byKey = new Map<string, Request[]>();
  const add = (key: string, request: Request) =>
    byKey.get(key)?.push(request) ?? byKey.set(key, [request]);
  for (const record of history.records) {
    if (record.type === 'write') add(record.key, record);
    if (record.type !== 'read') continue;
    const { type, via, startMs, endMs } = record;
    for (const [key, value] of Object.entries(record.found))
      add(key, { type, via, startMs, endMs, value });
  }
  const violations = [...byKey].flatMap(
    ([key, requests]) => checkKey(key, stepsOf(requests, history.header)) ?? [],
  );
  return { keys: byKey.size, violations };
}

function checkKey(key: string, steps: readonly Step[]): Violation | undefined {
  let [state, from, busyUntilMs]: [Value, number, number] = [undefined, 0, -Infinity];
  for (const [at, { request, startMs, endMs }] of steps.entries()) {
    const next = steps[at + 1];
    const isAlone = startMs > busyUntilMs && endMs < (next?.startMs ?? Infinity);
    busyUntilMs = Math.max(busyUntilMs, endMs);
    const isCut = request.type === 'read' && isAlone && at - from >= segmentStepsMin;
    if (!isCut && next !== undefined) continue;
    const segment = steps.slice(from, at + 1);
    const order = findViolation(segment, state, { stepsMax });
    if (order === 'undecided') {
      const text = `${key}: the search gave up among ${segment.length} requests`;
      return { type: 'violation', kind: 'undecided', text, evidence: [] };
    }
    if (order !== undefined) return explain(key, steps.slice(0, at + 1), segment, order);
    [state, from] = [request.value ?? undefined, at + 1];
  }
  return undefined;
}

function stepsOf(requests: readonly Request[], header: Header): Step[] {
  const firstReadMs = new Map<string | null, number>();
  const noteSeen = (value: string | null | undefined, atMs: number) =>
    typeof value === 'string' &&
    firstReadMs.set(value, Math.min(atMs, firstReadMs.get(value) ?? Infinity));
  for (const request of requests)
    if (request.type === 'read') noteSeen(request.value, request.endMs);
    else if (request.outcome === 'ok') noteSeen(request.expects, request.endMs);
  const expected = new Set(requests.map((one) => one.type === 'write' && one.expects));
  const hasFailedCondition = requests.some(
    (one) => one.type === 'write' && one.outcome === 'condition-failed',
  );
  // The search recognizes equal writes by their function.
  const shared = new Map<string, Operation['apply']>();
  const steps = requests.flatMap((request): Step[] => {
    const { startMs, endMs, value } = request;
    const step = { request, startMs, endMs, mayVanish: false, told: describe(request, header) };
    if (request.type === 'read' || request.outcome !== 'unknown')
      return [{ ...step, apply: applyOf(request) }];
    const readMs = firstReadMs.get(value);
    if (readMs !== undefined)
      return [{ ...step, endMs: Math.max(startMs, readMs), apply: applyOf(request) }];
    const isAnonymous = value !== null && !expected.has(value);
    if (isAnonymous && !hasFailedCondition) return [];
    const anonymous = { ...request, value: isAnonymous ? unseen : value };
    const name = `${anonymous.value} ${request.expects}`;
    const apply = shared.get(name) ?? applyOf(anonymous);
    shared.set(name, apply);
    return [{ ...step, endMs: Infinity, mayVanish: true, apply }];
  });
  return steps.sort((one, other) => one.startMs - other.startMs);
}

function applyOf(request: Request): Operation['apply'] {
  const value = request.value ?? undefined;
  if (request.type === 'read')
    return (state) => (state === value ? { next: state, isRead: true } : 'impossible');
  const { expects, outcome } = request;
  const isMet = (state: Value) => expects === undefined || state === (expects ?? undefined);
  if (outcome === 'condition-failed')
    return (state) => (isMet(state) ? 'impossible' : { next: state, isRead: true });
  return (state) => (isMet(state) ? { next: value } : 'impossible');
}

/** Names the first request that the longest valid order could not place. */
function explain(
  key: string,
  steps: readonly Step[],
  segment: readonly Step[],
  order: readonly string[],
): Violation {
  const placed = new Set(order);
  const [culprit] = segment
    .filter(({ told, mayVanish }) => !mayVanish && !placed.has(told))
    .sort((one, other) => one.endMs - other.endMs);
  const before = steps.filter(({ startMs }) => startMs <= (culprit?.endMs ?? Infinity));
  const lastWrite = before.findLast(
    ({ request, endMs }) =>
      request.type === 'write' && request.outcome === 'ok' && endMs < (culprit?.startMs ?? 0),
  );
  const shown = new Set([...(lastWrite ? [lastWrite] : []), ...before.slice(-evidenceMax)]);
  const source = before.find(
    ({ request }) => request.type === 'write' && request.value === culprit?.request.value,
  );
  if (source !== undefined && source.request.value !== null) shown.add(source);
  const evidence = before.filter((step) => shown.has(step)).map(({ told }) => told);
  const kind = kindOf(culprit?.request, lastWrite?.request);
  return { type: 'violation', kind, text: `${key}: ${culprit?.told}`, evidence };
}

function kindOf(culprit: Request | undefined, lastWrite: Request | undefined): Violation['kind'] {
  if (culprit?.type !== 'read' || lastWrite === undefined || culprit.value === lastWrite.value)
    return 'not-linearizable';
  return lastWrite.value === null ? 'revived' : 'lost';
}

function describe(request: Request, header: Header): string {
  const short = (value: string | null) => value?.slice(0, 12) ?? 'nothing';
  const { startMs, endMs, via, value } = request;
  const when = `${timeOf(header, startMs)} +${(endMs - startMs).toFixed(3)} ms via ${via}`;
  if (request.type === 'read') return `${when}: read ${short(value)}`;
  const condition = request.expects === undefined ? '' : ` in place of ${short(request.expects)}`;
  const change = value === null ? 'delete' : `write ${short(value)}`;
  return `${when}: ${change}${condition}, ${request.outcome}`;
}
