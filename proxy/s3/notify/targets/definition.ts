/** What the operator says about a target: its parts, their parsers, and what may be shown. */

import { unescape as decodePercent } from 'node:querystring';
import { parseDuration } from '#common/amounts';
import { badInput } from '#common/input/bad-input';
import { parseUrl } from '#common/input/urls';
import { fieldsOf } from '#common/setting-parsers';
import { addressOf, kindOf, schemes } from './address.ts';

export type EventFormat = 'amazon' | 'minio';

/** Never shown. `ca`, `cert` and `privateKey` are PEM, and `credentials` is a file of NATS. */
export const secretNames = [
  'password',
  'token',
  'ca',
  'cert',
  'privateKey',
  'credentials',
] as const;
export type Secrets = { readonly [Name in (typeof secretNames)[number]]?: string | undefined };

export interface TargetDefinition extends Secrets {
  /** Without a password and a fragment. */
  readonly url: string;
  readonly format: EventFormat;
  /**
   * The projects whose buckets may use the target: IDs, names in the default domain, or `*` for
   * all.
   */
  readonly projects: readonly string[];
  readonly timeoutMs: number;
  /** Present if the target gets the audit log, from this time on. */
  readonly auditSinceUs?: number | undefined;
}

/** An absent field is left unchanged, and an empty secret is removed. */
export interface TargetChange extends Secrets {
  /** The URL may have a password, and options after `#`. */
  readonly url?: string | undefined;
  readonly format?: EventFormat | undefined;
  readonly projects?: readonly string[] | undefined;
  readonly timeoutMs?: number | undefined;
  readonly audit?: boolean | undefined;
}

export interface TargetSetting {
  readonly name: string;
  readonly definition: TargetDefinition;
}

export const timeoutMsDefault = 5_000;
const timeoutMsMax = 600_000;

/** An entry of `s3.notificationTargets`: `NAME=URL#OPTION=VALUE&…`. */
export function parseTarget(text: string): TargetSetting {
  const expected = 'NAME=URL, with a comma in it written as %2C';
  const [name = '', url = ''] = fieldsOf(text, /^([^=]+?)\s*=(.+)$/s, expected);
  return { name, definition: changed(undefined, { url }, 0) };
}

export function checkTargetName(name: string): void {
  if (!/^[\w.-]{1,64}(:\w{1,16})?$/.test(name))
    throw badInput('the name of a target has 1 to 64 letters, digits and . _ -');
}

export function parseTimeout(text: string): number {
  const timeoutMs = parseDuration(text) ?? 0;
  if (timeoutMs >= 1 && timeoutMs <= timeoutMsMax) return timeoutMs;
  throw badInput('it has an invalid timeout. Use a duration of up to 10min, such as 30s');
}

/** Without `present`, the target is new. Throws unless the result is consistent. */
export function changed(
  present: TargetDefinition | undefined,
  given: TargetChange,
  nowUs: number,
): TargetDefinition {
  const inUrl = given.url === undefined ? {} : splitUrl(given.url);
  const url = inUrl.url ?? present?.url;
  if (url === undefined) throw badInput('a new target needs a URL');
  const isSameKind = present !== undefined && kindOf(present.url) === kindOf(url);
  const secrets = secretNames.flatMap((name) => {
    const secret = given[name] ?? inUrl[name] ?? (isSameKind ? present[name] : undefined);
    return secret ? [[name, secret] as const] : [];
  });
  const hasAudit = given.audit ?? present?.auditSinceUs !== undefined;
  const definition: TargetDefinition = {
    url,
    format: given.format ?? inUrl.format ?? present?.format ?? 'amazon',
    // No bucket can write into a stream of audit records unless the operator says so.
    projects: given.projects ?? inUrl.projects ?? present?.projects ?? (hasAudit ? [] : ['admin']),
    timeoutMs: given.timeoutMs ?? inUrl.timeoutMs ?? present?.timeoutMs ?? timeoutMsDefault,
    ...(hasAudit && { auditSinceUs: present?.auditSinceUs ?? nowUs }),
    ...Object.fromEntries(secrets),
  };
  checkSecrets(definition);
  return definition;
}

/** The options are in the fragment, which is never sent. */
export function splitUrl(text: string): TargetChange {
  const url = parseUrl(text, schemes);
  const { format, projects: listed, timeout, token, ...unknown } = optionsOf(url);
  if (Object.keys(unknown).length > 0)
    throw badInput(
      'it has an unknown option after #. Use format=…, projects=…, timeout=… or token=…',
    );
  if (format !== undefined && format !== 'amazon' && format !== 'minio')
    throw badInput('it has an unknown format. Use format=amazon or format=minio');
  const projects = listed?.split('+');
  if (projects?.includes(''))
    throw badInput('it has an empty project. Use projects=NAME+NAME, or projects=* for all');
  if (token === '') throw invalidToken();
  const password = decodePercent(url.password) || undefined;
  [url.password, url.hash] = ['', ''];
  addressOf(url.href);
  const timeoutMs = timeout === undefined ? undefined : parseTimeout(timeout);
  return { url: url.href, password, token, format, projects, timeoutMs };
}

/** Unlike in a query, `+` is itself, as in base64. */
function optionsOf({ hash }: URL): Readonly<Record<string, string | undefined>> {
  // `#projects=` gets appended to targets that have options already, and is no part of a token.
  const pairs = hash === '' ? [] : hash.slice(1).split(/&|#(?=projects=)/);
  return Object.fromEntries(
    pairs.map((pair) => {
      const [name = '', ...value] = pair.split('=');
      return [name, decodePercent(value.join('='))];
    }),
  );
}

const invalidToken = () =>
  badInput('it has an invalid token. Use TOKEN or SCHEME%20TOKEN, in ASCII');

function checkSecrets({
  url,
  password,
  token,
  ca,
  cert,
  privateKey,
  credentials,
}: TargetDefinition) {
  const { kind, isSecure, user, options } = addressOf(url);
  if (token !== undefined && (user !== '' || password || !/^(webhook|nats)$/.test(kind)))
    throw badInput('it cannot have a token. That is for a webhook or NATS without a user');
  if (token !== undefined && !/^[!-~]+( [!-~]+)?$/.test(token)) throw invalidToken();
  if (password !== undefined && user === '' && !/^(webhook|redis)$/.test(kind))
    throw badInput('it has a password and no user. Write USER@ before the host');
  if (options.has('sasl') && kind === 'kafka' && user === '')
    throw badInput('it has the option sasl and no user. Write USER@ before the host');
  if (credentials !== undefined && (kind !== 'nats' || user !== '' || token !== undefined))
    throw badInput('a credentials file is for NATS without a user or a token');
  if ((cert === undefined) !== (privateKey === undefined))
    throw badInput('a client certificate and its key must be given together');
  if ((ca ?? cert) !== undefined && !isSecure)
    throw badInput(`certificates need TLS. Begin the URL with ${url.replace(/:.*/s, 's://')}`);
}

/** Receivers take their secrets in the query, in a long part of the path, or as the user. */
export function shownUrl({ url, password }: TargetDefinition): string {
  const shown = new URL(url);
  const kind = kindOf(url);
  if (kind === 'webhook' || kind === 'redis')
    shown.search = shown.search.replace(/=[^&]*|(?<=[?&])[^&=]+(?=&|$)/g, (part) =>
      part.startsWith('=') ? '=***' : '***',
    );
  if (kind === 'webhook') shown.pathname = shown.pathname.replace(/[^/]{20,}/g, '***');
  if (shown.username !== '' && password === undefined) shown.username = '***';
  return shown.href;
}
