/** Secrets. Payloads are never cached. */
import { Collection, type Named } from '../live/collection.ts';
import { type Call, call, fetchChecked } from './http.ts';

const root = '/api/key-manager/v1/secrets';
/** The first microversion with consumers. */
const headers = { 'OpenStack-API-Version': 'key-manager 1.1' };

export interface Secret extends Named {
  readonly type: string;
  readonly created: string;
  readonly ends: string | null;
  /** Consumers, such as an encrypted volume. */
  readonly users: readonly { readonly kind: string; readonly id: string }[];
}

interface ApiRecord {
  readonly secret_ref: string;
  readonly name: string | null;
  readonly secret_type: string;
  readonly created: string;
  readonly expiration: string | null;
  readonly consumers: readonly { readonly resource_type: string; readonly resource_id: string }[];
}

/** Barbican's times are UTC, without a zone. */
const utc = (time: string): string => `${time}Z`;

const secretOf = (record: ApiRecord): Secret => ({
  id: record.secret_ref.split('/').at(-1) ?? '',
  name: record.name ?? '',
  type: record.secret_type,
  created: utc(record.created),
  ends: record.expiration === null ? null : utc(record.expiration),
  users: record.consumers.map(({ resource_type: kind, resource_id: id }) => ({ kind, id })),
});

const callSecrets = <T>(path: string, options: Call = {}): Promise<T> =>
  call<T>(`${root}${path}`, { ...options, headers });

const pageMax = 100;

/** The newest first. */
export const secrets = new Collection<Secret>(async () => {
  const all: Secret[] = [];
  for (let offset = 0; all.length === offset; offset += pageMax)
    all.push(
      ...(
        await callSecrets<{ secrets: readonly ApiRecord[] }>(
          `?limit=${pageMax}&offset=${offset}&sort=created:desc`,
        )
      ).secrets.map(secretOf),
    );
  return all;
});

export const findSecret = async (id: string): Promise<Secret> =>
  secretOf(await callSecrets<ApiRecord>(`/${encodeURIComponent(id)}`));

export interface SecretSpec {
  readonly name: string;
  readonly text: string;
  readonly type: string;
  /** A date such as `2027-01-31`; empty for no expiry. */
  readonly ends: string;
}

export async function storeSecret({ name, text, type, ends }: SecretSpec): Promise<void> {
  const body = {
    name,
    secret_type: type,
    payload: text,
    payload_content_type: 'text/plain',
    ...(ends === '' ? {} : { expiration: ends }),
  };
  await callSecrets('', { method: 'POST', body });
  secrets.touch();
}

export async function deleteSecret(id: string, keepalive = false): Promise<void> {
  await callSecrets(`/${id}`, { method: 'DELETE', keepalive });
  await secrets.refresh();
}

export interface Payload {
  readonly text: string;
  /** A binary payload is given in base64. */
  readonly isText: boolean;
}

export async function payloadOf(id: string): Promise<Payload> {
  const answer = await fetchChecked(`${root}/${id}/payload`, { headers: { Accept: '*/*' } });
  const bytes = new Uint8Array(await answer.arrayBuffer());
  try {
    return { text: new TextDecoder('utf-8', { fatal: true }).decode(bytes), isText: true };
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    return { text: btoa(String.fromCharCode(...bytes)), isText: false };
  }
}

const kinds: readonly (readonly [begins: RegExp, type: string])[] = [
  [/^-----BEGIN [A-Z ]*PRIVATE KEY-----/, 'private'],
  [/^-----BEGIN [A-Z ]*PUBLIC KEY-----/, 'public'],
  [/^-----BEGIN CERTIFICATE-----/, 'certificate'],
];

/** The secret type, derived from the PEM header if there is one. */
export const typeOf = (text: string): string =>
  kinds.find(([begins]) => begins.test(text.trim()))?.[1] ?? 'passphrase';
