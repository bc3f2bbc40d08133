/** Matches events against event rules, by their native and their OpenStack names. */

import { parseIsoTime } from '#common';
import { parseFlag } from '#core/api';
import type { CloudEvent } from '#core/journal';
import { compare } from './evaluate.ts';
import type { Condition, EventRule } from './rule.ts';

const formerly: Readonly<Record<string, string>> = {
  server: 'compute.instance',
  'floating-ip': 'floatingip',
};

export function eventNamesOf(type: string): readonly string[] {
  const [first = '', ...rest] = type.split('.');
  const former = formerly[first];
  return former === undefined ? [type] : [type, [former, ...rest].join('.')];
}

/** Supports the shell wildcards `*` and `?`. */
function fits(pattern: string, text: string): boolean {
  let [at, from] = [0, 0];
  let star = -1;
  let behind = 0;
  while (from < text.length) {
    if (pattern[at] === '*') {
      star = at++;
      behind = from;
    } else if (at < pattern.length && (pattern[at] === '?' || pattern[at] === text[from])) {
      at++;
      from++;
    } else if (star >= 0) {
      at = star + 1;
      from = ++behind;
    } else return false;
  }
  while (pattern[at] === '*') at++;
  return at === pattern.length;
}

export type Traits = Readonly<Record<string, string | number | boolean>>;

export function traitsOf(event: CloudEvent): Traits {
  const { resource, projectId, userId, requestId, payload = {} } = event;
  const plain = Object.entries(payload).filter((entry): entry is [string, string | number] =>
    ['string', 'number', 'boolean'].includes(typeof entry[1]),
  );
  const ids = {
    ...(resource === undefined ? {} : { resource_id: resource.id, resource_type: resource.type }),
    ...(resource?.type === 'server' ? { instance_id: resource.id } : {}),
    ...(projectId === undefined ? {} : { project_id: projectId, tenant_id: projectId }),
    ...(userId === undefined ? {} : { user_id: userId }),
    ...(requestId === undefined ? {} : { request_id: requestId }),
  };
  return { ...Object.fromEntries(plain), ...ids };
}

/** The event in the format of Aodh's notifications. */
export function eventView(event: CloudEvent) {
  const traits = Object.entries(traitsOf(event)).map(([name, value]) => [
    name,
    typeof value === 'number' ? 3 : 1,
    value,
  ]);
  return {
    event_type: eventNamesOf(event.type).at(-1),
    message_id: event.id,
    generated: new Date(event.atUs / 1_000).toISOString().slice(0, -1),
    traits,
  };
}

export function matchesEventRule(rule: EventRule, event: CloudEvent): boolean {
  if (!eventNamesOf(event.type).some((name) => fits(rule.event_type, name))) return false;
  const view: Readonly<Record<string, unknown>> = { ...eventView(event) };
  const traits = traitsOf(event);
  return rule.query.every((condition) => {
    const { field } = condition;
    const value = field.startsWith('traits.') ? traits[field.slice('traits.'.length)] : view[field];
    return value !== undefined && holds(condition, value);
  });
}

/** Converts to a comparable number; NaN if the text is not of that type. */
function converted(type: Condition['type'], text: string): number {
  if (type === 'boolean') return Number(parseFlag(text));
  if (type === 'datetime') return parseIsoTime(text) ?? Date.parse(text) * 1_000;
  return text.trim() === '' ? Number.NaN : Number(text);
}

const isText = (type: Condition['type']) => type === '' || type === 'string';

export function conditionProblem({ field, type, value }: Condition): string | undefined {
  if (isText(type) || !Number.isNaN(converted(type, value))) return undefined;
  return `Unable to convert the value ${value.slice(0, 64)} of ${field} to the expected data type ${type}`;
}

function holds({ op, type, value: expected }: Condition, value: unknown): boolean {
  if (!isText(type))
    return compare[op](converted(type, String(value)) - converted(type, expected), 0);
  const text = String(value);
  return compare[op](text === expected ? 0 : text < expected ? -1 : 1, 0);
}
