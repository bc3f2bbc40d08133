/** Compiled policies in OVN's match language, cached because each pass renders every group. */
import { hash } from 'node:crypto';
import { renderIp } from '../addresses/ip.ts';
import type { Document } from '../model/document.ts';
import { compile, type Filter, fields, type Region } from './compile.ts';
import type { Prefix } from './ranges.ts';

export interface Block extends Pick<Region, 'action' | 'protocol' | 'ip_version'> {
  readonly match: string;
  readonly digest: string;
}

const cache = new WeakMap<Document, Map<string, { input: string; blocks: Block[] | undefined }>>();

/** Undefined if the policy is too complex. Each `slot` of a resource keeps its last result. */
export function blocksOf(
  resource: Document,
  slot: string,
  filters: readonly Filter[],
): readonly Block[] | undefined {
  const input = JSON.stringify(filters, (_, value) =>
    typeof value === 'bigint' ? `${value}` : value,
  );
  const known = cache.get(resource)?.get(slot);
  if (known?.input === input) return known.blocks;
  const blocks = compile(filters)?.map(blockOf);
  cache.set(resource, (cache.get(resource) ?? new Map()).set(slot, { input, blocks }));
  return blocks;
}

function blockOf(region: Region): Block {
  const { ip_version: version, protocol, action } = region;
  const address = ({ first, length }: Prefix): string => `${renderIp(version, first)}/${length}`;
  const port = ({ first, length }: Prefix): string =>
    `0x${first.toString(16)}/0x${(0x1_0000 - 2 ** (16 - length)).toString(16)}`;
  const sets = fields.flatMap((field) => {
    const [layer, format] = field.endsWith('Port') ? [protocol, port] : [`ip${version}`, address];
    const values = region[field]?.map(format).join(', ');
    return values === undefined
      ? []
      : `${layer}.${field.startsWith('source') ? 'src' : 'dst'} == {${values}}`;
  });
  const transport = protocol === null ? [] : [protocol === 'icmp' ? `icmp${version}` : protocol];
  const match = [`ip${version}`, ...transport, ...sets].join(' && ');
  const digest = hash('sha256', match).slice(0, 24);
  return { action, protocol, match, digest, ip_version: version };
}
