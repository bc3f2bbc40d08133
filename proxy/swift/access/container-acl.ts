/** Validates and normalizes container ACLs. */
import { refusal } from '../refusal.ts';

const designators = new Set(['.r', '.ref', '.referer', '.referrer']);

/** Returns the stored form, without whitespace and with normalized referrer rules. */
export function cleanAcl(header: string, value: string): string {
  const entries: string[] = [];
  for (const raw of value.split(',')) {
    const entry = raw.trim();
    if (entry === '') continue;
    entries.push(entry.startsWith('.') ? cleanDesignator(header, entry) : entry);
  }
  return entries.join(',');
}

function cleanDesignator(header: string, entry: string): string {
  const cut = entry.indexOf(':');
  if (cut < 0) {
    if (entry === '.rlistings') return entry;
    throw refusal('bad-request', `Unknown designator in ACL: ${entry}`);
  }
  const [designator, rest] = [entry.slice(0, cut).trim(), entry.slice(cut + 1).trim()];
  if (!designators.has(designator))
    throw refusal('bad-request', `Unknown designator in ACL: ${designator}`);
  if (header.includes('write'))
    throw refusal('bad-request', `Referrers not allowed in write ACL: ${entry}`);
  const denies = rest.startsWith('-');
  let host = (denies ? rest.slice(1) : rest).trim();
  if (host !== '*' && host.startsWith('*')) host = host.slice(1).trim();
  if (host === '' || host === '.')
    throw refusal(
      'bad-request',
      `No host/domain value after referrer designation in ACL: ${entry}`,
    );
  return `.r:${denies ? '-' : ''}${host}`;
}
