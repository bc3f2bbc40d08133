/**
 * STS session tokens (docs/formats/shared-iam.md). A cloud that shares IAM signs them, so that the
 * other regions can verify them but issue none in its name. Any other cloud encrypts them.
 */

import {
  createHmac,
  createPrivateKey,
  createPublicKey,
  hkdfSync,
  type KeyObject,
  sign,
  verify,
} from 'node:crypto';
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import type { Random } from '#common';
import { chainOf, type MasterSecret } from '#common/crypto/master-keys';
import { SecretCipher } from './secret-cipher.ts';
import { Grounds } from './sharing-records.ts';

const SessionRole = Type.Object({
  account: Type.String(),
  name: Type.String(),
  session: Type.String(),
  id: Type.Optional(Type.String()),
  /** The AssumeRole request, which is authorized again at each use. */
  request: Type.Optional(
    Type.Object({
      arn: Type.String(),
      context: Type.Record(Type.String(), Type.Array(Type.String())),
      grounds: Grounds,
    }),
  ),
});
export type SessionRole = Static<typeof SessionRole>;

const SessionStep = Type.Object({
  role: Type.Optional(SessionRole),
  policy: Type.Optional(Type.String()),
});
export type SessionStep = Static<typeof SessionStep>;

/** The user of an OpenID provider. Such a session has no access key as its base. */
const WebSession = Type.Object({
  account: Type.String(),
  provider: Type.String(),
  subject: Type.String(),
  /** The names of managed policies. Empty if the session has a role. */
  policies: Type.Array(Type.String()),
  claims: Type.Record(Type.String(), Type.Array(Type.String())),
});
export type WebSession = Static<typeof WebSession>;

const session = {
  key: Type.String(),
  untilMs: Type.Number(),
  /** The access key that requested the session. Deleting it ends the session. */
  base: Type.String(),
  /**
   * Distinguishes that key from a later key of the same name and secret. Earlier releases omit this
   * field.
   */
  baseId: Type.Optional(Type.String()),
  ...SessionStep.properties,
  /**
   * The sessions that led to this session, oldest first. The session ends with any of their roles.
   */
  via: Type.Optional(Type.Array(SessionStep)),
};
const EncryptedSession = Type.Object({
  ...session,
  secret: Type.String(),
  /**
   * The secret is derived from the secret of `base`. In tokens of earlier releases it is random.
   */
  isDerived: Type.Optional(Type.Boolean()),
  web: Type.Optional(WebSession),
});
const SignedSession = Type.Object(session);
export type Session = Static<typeof SignedSession> & Partial<Static<typeof EncryptedSession>>;

export interface TokenKeys {
  /** Only the secret's present key counts, so a replacement ends all sessions. */
  readonly secret: MasterSecret;
  /** Added to `secret` for session tokens. A new value ends all sessions. */
  readonly sessionKey?: (() => string | undefined) | undefined;
  readonly random: Random;
}

interface DerivedKeys {
  readonly secret: Buffer;
  readonly sessionKey: string;
  readonly cipher: SecretCipher;
  readonly privateKey: KeyObject;
  readonly publicKey: string;
}

const tokenLengthMax = 65_536;
const cachedLengthMax = 4 * 1024 * 1024;
/** PKCS #8 of an Ed25519 key, up to its seed (RFC 8410). */
const pkcs8Prefix = Buffer.from('302e020100300506032b657004220420', 'hex');

/**
 * A signed token is readable, so its secret key is derived from the secret of the requesting key.
 */
export function sessionSecret(baseSecret: string, accessKey: string): string {
  const digest = createHmac('sha256', baseSecret).update(`pileus session ${accessKey}`).digest();
  return digest.toString('base64', 0, 30);
}

export class SessionTokens {
  private readonly options: TokenKeys;
  private derived: DerivedKeys | undefined;
  private readonly verified = new Map<string, Session>();
  private verifiedLength = 0;

  constructor(options: TokenKeys) {
    this.options = options;
  }

  get publicKey(): string {
    return this.keys.publicKey;
  }

  encrypt(content: Static<typeof EncryptedSession>): string {
    return this.keys.cipher.encrypt(JSON.stringify(content));
  }

  sign(content: Static<typeof SignedSession>): string {
    const { privateKey, publicKey: issuer } = this.keys;
    const body = Buffer.from(JSON.stringify(content)).toString('base64');
    return `${issuer}.${body}.${sign(null, Buffer.from(body), privateKey).toString('base64')}`;
  }

  /** The public key that a signed token names. The caller checks it before it calls `open`. */
  static issuerOf(token: string): string | undefined {
    const end = token.indexOf('.');
    return end < 0 ? undefined : token.slice(0, end);
  }

  /** Undefined for a token that was altered, or encrypted with another key. */
  open(token: string): Session | undefined {
    if (token.length > tokenLengthMax) return undefined;
    if (token.includes('.')) return this.verified.get(token) ?? this.verify(token);
    const text = this.keys.cipher.decrypt(token);
    return text === undefined ? undefined : Value.Parse(EncryptedSession, JSON.parse(text));
  }

  private verify(token: string): Session | undefined {
    const [x = '', body = '', signature = ''] = token.split('.');
    const key = createPublicKey({ key: { kty: 'OKP', crv: 'Ed25519', x }, format: 'jwk' });
    if (!verify(null, Buffer.from(body), key, Buffer.from(signature, 'base64'))) return undefined;
    const content = Value.Parse(SignedSession, JSON.parse(Buffer.from(body, 'base64').toString()));
    this.verifiedLength += token.length;
    if (this.verifiedLength > cachedLengthMax) {
      this.verified.clear();
      this.verifiedLength = token.length;
    }
    this.verified.set(token, content);
    return content;
  }

  private get keys(): DerivedKeys {
    const { random } = this.options;
    const [secret] = chainOf(this.options.secret);
    const sessionKey = this.options.sessionKey?.() ?? '';
    if (this.derived?.sessionKey === sessionKey && this.derived.secret === secret)
      return this.derived;
    const both = Buffer.concat([secret, Buffer.from(sessionKey)]);
    const seed = Buffer.from(hkdfSync('sha256', both, '', 'pileus session signatures', 32));
    const key = Buffer.concat([pkcs8Prefix, seed]);
    const privateKey = createPrivateKey({ key, format: 'der', type: 'pkcs8' });
    const { x: publicKey = '' } = privateKey.export({ format: 'jwk' });
    const cipher = new SecretCipher(both, 'session tokens', random);
    this.derived = { secret, sessionKey, cipher, privateKey, publicKey };
    return this.derived;
  }
}
