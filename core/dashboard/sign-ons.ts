/** The single sign-on providers, configured in `single-sign-on.yaml` in the data folder. */
import * as fs from 'node:fs';
import { type Static, Type } from 'typebox';
import { isFailure, type Logger } from '#common';
import { readSecretFile } from '#common/documents/secret-file';

const text = Type.String({ minLength: 1, maxLength: 1_024 });
const SignOn = Type.Object(
  {
    title: text,
    /** Must equal the issuer in the provider's `openid-configuration`. */
    issuer: Type.String({ pattern: '^https?://[^?#@]+$' }),
    clientId: text,
    clientSecret: Type.Optional(text),
    scope: Type.Optional(text),
    /** The IDs of the provider and its protocol in the identity service. */
    identityProvider: text,
    protocol: Type.Optional(text),
  },
  { additionalProperties: false },
);
const All = Type.Record(Type.String({ pattern: '^[a-z0-9-]{1,63}$' }), SignOn);

export type SignOn = Static<typeof SignOn>;
/** By the name in their URLs. */
export type SignOns = Readonly<Record<string, SignOn>>;

const read = (path: string): SignOns =>
  readSecretFile(path, {
    schema: All,
    code: 'bad-sign-ons',
    expected:
      'provider names, each with title, issuer, clientId, identityProvider and optionally clientSecret, scope and protocol',
  }) ?? {};

/**
 * Reloads the file when it changes. An invalid file fails a start; later the error is only logged.
 */
export function followSignOns(path: string, log: Logger): () => SignOns {
  // Unlike mtime, ctime also covers a change of permissions.
  const changedMs = () => fs.statSync(path, { throwIfNoEntry: false })?.ctimeMs;
  let readMs = changedMs();
  let known = read(path);
  return () => {
    const nowMs = changedMs();
    if (nowMs === readMs) return known;
    readMs = nowMs;
    try {
      known = read(path);
    } catch (error) {
      if (!isFailure(error, 'invalid')) throw error;
      log.warn({ err: error }, `dashboard: ${error.message}`);
    }
    return known;
  };
}
