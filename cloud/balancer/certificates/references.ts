/**
 * Reads certificates from the key manager with the caller's token, and stores encrypted copies. A
 * secret that is deleted or expires later therefore breaks neither a change nor a failover.
 */

import { Failure, isFailure, messageOf } from '#common';
import { callerOf, invalid } from '#core/api';
import type { BalancerCore, Request } from '../core.ts';
import { ensureValid } from '../failures.ts';
import type { Certificate, Tree } from '../model/tree.ts';
import { CertificateParser } from './parser.ts';

type Named = Pick<Certificate, 'use' | 'reference'>;
/** Undefined if it is missing or forbidden. */
type Read = (path: string) => Promise<Buffer | undefined>;

/** Per load balancer. */
const certificatesMax = 100;

const uses = new Map<string, Certificate['use']>([
  ['default_tls_container_ref', 'identity'],
  ['sni_container_refs', 'identity'],
  ['tls_container_ref', 'identity'],
  ['client_ca_tls_container_ref', 'authority'],
  ['ca_tls_container_ref', 'authority'],
  ['client_crl_container_ref', 'revocations'],
  ['crl_container_ref', 'revocations'],
]);

const keyOf = ({ use, reference }: Named): string => `${use} ${reference}`;

function namedIn(value: unknown, use?: Certificate['use']): Named[] {
  if (typeof value === 'string') return use && value !== '' ? [{ use, reference: value }] : [];
  if (typeof value !== 'object' || value === null) return [];
  return Object.entries(value).flatMap(([name, inner]) => namedIn(inner, uses.get(name) ?? use));
}

function distinctIn(value: unknown): Map<string, Named> {
  const named = new Map(namedIn(value).map((one) => [keyOf(one), one]));
  ensureValid(
    named.size <= certificatesMax,
    `A load balancer can have at most ${certificatesMax} certificates.`,
  );
  return named;
}

export const namesCertificates = (request: Request): boolean => distinctIn(request.body).size > 0;

export async function fetchCertificates(
  core: BalancerCore,
  request: Request,
): Promise<Certificate[]> {
  const fetched: Certificate[] = [];
  const read = readerFor(core, request);
  const parser = new CertificateParser(callerOf(request).projectId ?? '');
  for (const named of distinctIn(request.body).values()) {
    const pem = await readPem(read, parser, named).catch((error: unknown) => {
      if (isFailure(error)) throw error;
      throw invalid(
        `Could not retrieve certificate ${named.reference.slice(0, 255)}: ${messageOf(error)}.`,
      );
    });
    const [id, nowUs] = [core.newId(), core.nowUs()];
    const encrypted = await core.cloud.cipher().seal(id, Buffer.from(pem));
    fetched.push({ ...named, ...encrypted, id, createdAtUs: nowUs, updatedAtUs: nowUs });
  }
  return fetched;
}

/** Leaves the tree with the newest copy of each certificate that it uses. */
export function syncCertificates(tree: Tree, fetched: readonly Certificate[]): void {
  const used = distinctIn([tree.all('listener'), tree.all('pool')]);
  const newest = new Map([...tree.all('certificate'), ...fetched].map((one) => [keyOf(one), one]));
  tree.objects.certificate.clear();
  for (const [key, one] of newest) if (used.has(key)) tree.objects.certificate.set(one.id, one);
}

const readerFor =
  (core: BalancerCore, request: Request): Read =>
  async (path) => {
    const headers = { 'x-auth-token': String(request.headers['x-auth-token']), accept: '*/*' };
    const { status, bytes } = await core.cloud.ask({
      method: 'GET',
      path: `/key-manager/v1/${path}`,
      headers,
    });
    if (status >= 500)
      throw new Failure(
        'busy',
        'key-manager-failed',
        `The key manager answered ${status}. Try again later`,
      );
    return status === 200 ? bytes : undefined;
  };

/** Only the ID of a reference is used: its host is never contacted. */
function idOf(reference: string): string {
  const [, id] = /(?:^|\/)([0-9a-f-]{36})\/?$/i.exec(reference) ?? [];
  if (id === undefined) throw new Error('it is not the URL of a secret or container');
  return id;
}

async function payloadOf(read: Read, reference: string): Promise<Buffer> {
  const payload = await read(`secrets/${idOf(reference)}/payload`);
  if (payload === undefined) throw new Error('it does not exist, or you may not read it');
  return payload;
}

async function readPem(
  read: Read,
  parser: CertificateParser,
  { use, reference }: Named,
): Promise<string> {
  const container = await read(`containers/${idOf(reference)}`);
  const payload = container
    ? await unpackContainer(read, parser, container)
    : await payloadOf(read, reference);
  const isBundle = use === 'identity' && !payload.includes('-----BEGIN');
  const text = isBundle ? await parser.unpackPkcs12(payload) : payload.toString();
  return await parser.pemOf({ use, text });
}

async function unpackContainer(
  read: Read,
  parser: CertificateParser,
  body: Buffer,
): Promise<Buffer> {
  const entries: { name: string; secret_ref: string }[] =
    JSON.parse(body.toString()).secret_refs ?? [];
  const part = async (name: string): Promise<Buffer | undefined> => {
    const entry = entries.find((one) => one.name === name);
    return entry && (await payloadOf(read, entry.secret_ref));
  };
  const [key, passphrase] = [await part('private_key'), await part('private_key_passphrase')];
  const clear = key && passphrase ? await parser.decryptKey(key, passphrase.toString()) : key;
  return Buffer.from([await part('certificate'), await part('intermediates'), clear].join('\n'));
}
