/** Heat's `custom_constraint`s that need no service. The others are in `named-resources.ts`. */

import { isIP } from 'node:net';
import { Cron } from 'croner';
import { parseJson } from './json.ts';
import { requireThread, spend } from './meter.ts';
import { problem } from './problem.ts';
import { isList, textOf } from './value.ts';
import type { Value } from './value-types.ts';

function isCidr(text: string): boolean {
  const [, address = '', length = ''] = /^(.*)\/(\d{1,3})$/.exec(text) ?? [];
  const family = isIP(address);
  return family !== 0 && Number(length) <= (family === 4 ? 32 : 128);
}

const isDnsName = (text: string): boolean =>
  text.length <= 255 &&
  text
    .replace(/\.$/, '')
    .split('.')
    .every((label) => /^(?!-)[a-z0-9-]{1,63}(?<!-)$/i.test(label)) &&
  !/\.\d+\.?$/.test(text);

const isTime = (text: string): boolean =>
  /^\d{4}(?:-?\d\d(?:-?\d\d(?:[T ]\d\d(?::?\d\d(?::?\d\d(?:[.,]\d+)?)?)?(?:Z|[-+]\d\d(?::?\d\d)?)?)?)?)?$/.test(
    text,
  );

/** For formats that can be checked only by parsing. */
const isTakenBy = (parse: (text: string) => unknown) => (text: string) => {
  requireThread();
  try {
    parse(text);
    return true;
  } catch {
    return false;
  }
};

type Format = readonly [description: string, test: (text: string) => boolean];

const formats: ReadonlyMap<string, Format> = new Map<string, Format>([
  ['ip_addr', ['an IP address', (text) => isIP(text) !== 0]],
  ['net_cidr', ['a network in CIDR notation', isCidr]],
  ['ip_or_cidr', ['an IP address or a network', (text) => isIP(text) !== 0 || isCidr(text)]],
  ['mac_addr', ['a MAC address', (text) => /^[0-9a-f]{12}$/i.test(text.replace(/[:.-]/g, ''))]],
  ['dns_name', ['a DNS name', isDnsName]],
  ['rel_dns_name', ['a relative DNS name', (text) => isDnsName(text) && !text.endsWith('.')]],
  [
    'dns_domain',
    ['a DNS domain with a final dot', (text) => isDnsName(text) && text.endsWith('.')],
  ],
  ['iso_8601', ['an ISO 8601 time', isTime]],
  ['expiration', ['an ISO 8601 time', isTime]],
  ['timezone', ['a time zone', isTakenBy((timeZone) => Intl.DateTimeFormat('en', { timeZone }))]],
  ['cron_expression', ['a cron expression', isTakenBy((text) => new Cron(text, { paused: true }))]],
  ['json_string', ['JSON', isTakenBy(parseJson)]],
]);

export const isFormat = (name: string): boolean => formats.has(name);

/** An empty value means "not set", and passes. */
export function checkFormat(name: string, value: Value, description?: string): void {
  const format = formats.get(name);
  if (format === undefined) return;
  const [what, test] = format;
  const wrong = (isList(value) ? value : [value]).map(textOf).find((text) => {
    spend(4 + text.length / 4);
    return text !== '' && !test(text);
  });
  if (wrong !== undefined)
    throw problem(description ?? `Error validating value '${wrong}': it is not ${what} (${name})`);
}
