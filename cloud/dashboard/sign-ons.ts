/** Where people may log in at the dashboard beside their passwords: `single-sign-on.yaml` in the data folder. */
import * as fs from 'node:fs';
import { type Static, Type } from 'typebox';
import { isFailure, type Logger } from '#common';
import { readSecretFile } from '#common/documents/secret-file';

const text = Type.String({ minLength: 1, maxLength: 1_024 });
const SignOn = Type.Object(
  {
    /** What its button says. */
    title: text,
    /** As the `openid-configuration` there names it. */
    issuer: Type.String({ pattern: '^https?://[^?#@]+$' }),
    clientId: text,
    clientSecret: Type.Optional(text),
    scope: Type.Optional(text),
    /** As identity knows the provider and its protocol. */
    identityProvider: text,
    protocol: Type.Optional(text),
  },
  { additionalProperties: false },
);
const All = Type.Record(Type.String({ pattern: '^[a-z0-9-]{1,63}$' }), SignOn);

export type SignOn = Static<typeof SignOn>;
/** By the name in their addresses. */
export type SignOns = Readonly<Record<string, SignOn>>;

const read = (path: string): SignOns =>
  readSecretFile(path, {
    schema: All,
    code: 'bad-sign-ons',
    expected:
      'provider names, each with title, issuer, clientId, identityProvider and optionally clientSecret, scope and protocol',
  }) ?? {};

/** As the file says at the time: a start fails where it is wrong; later that changes nothing, and the log says why. */
export function followSignOns(path: string, log: Logger): () => SignOns {
  // A change of its mode counts as well, which its own time would not tell.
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
