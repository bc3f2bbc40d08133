/**
 * Swift logins while there is no controller. Members have no password hashes, so they cache recent
 * logins in memory, and return the same token for the same password, as TempAuth does. A password
 * change revokes that token. A few wrong guesses remove the entry, so lockouts cannot be bypassed.
 */
import { createHmac, timingSafeEqual } from 'node:crypto';
import { isFailure } from '#common';
import type { IdentitySource, ObjectIdentity } from '#core/identity/follower';

export interface Login {
  readonly user: string;
  /** A keyed hash of the password. */
  readonly proof: Buffer;
  readonly token: string;
}

export interface LoginParts {
  readonly key: Buffer;
  readonly identity: Pick<ObjectIdentity, 'validateToken'>;
  /** The controller; only `soon` waits for a controller. */
  now(): Promise<Pick<IdentitySource, 'logIn'>>;
  soon(): Promise<Pick<IdentitySource, 'logIn'>>;
  broadcast(login: Login): void;
}

type Answer = ReturnType<IdentitySource['logIn']>;

const loginsMax = 5_000;
const wrongGuessesMax = 3;

export class LoginCache {
  private readonly parts: LoginParts;
  /** The oldest first. */
  private readonly logins = new Map<string, Login & { wrongGuesses: number }>();

  constructor(parts: LoginParts) {
    this.parts = parts;
  }

  async logIn(user: string, password: string): Answer {
    const { key, now, soon } = this.parts;
    const proof = createHmac('sha256', key)
      .update(JSON.stringify(['login', user, password]))
      .digest();
    const logInAt = async (controller: LoginParts['now']): Answer => {
      const issued = await (await controller()).logIn(user, password);
      if (issued === undefined) return undefined;
      const login = { user, proof, token: issued.token };
      this.remember(login);
      this.parts.broadcast(login);
      return issued;
    };
    try {
      return await logInAt(now);
    } catch (error) {
      const isAway =
        isFailure(error) && (error.kind === 'unreachable' || error.code === 'services-starting');
      if (!isAway) throw error;
      return (await this.recall(user, proof)) ?? logInAt(soon);
    }
  }

  remember(login: Login): void {
    this.logins.delete(login.user);
    this.logins.set(login.user, { ...login, wrongGuesses: 0 });
    const [oldest = ''] = this.logins.keys();
    if (this.logins.size > loginsMax) this.logins.delete(oldest);
  }

  all(): readonly Login[] {
    return [...this.logins.values()];
  }

  private async recall(user: string, proof: Buffer): Answer {
    const login = this.logins.get(user);
    if (login === undefined) return undefined;
    if (!timingSafeEqual(login.proof, proof)) {
      if (++login.wrongGuesses >= wrongGuessesMax) this.logins.delete(user);
      return undefined;
    }
    const info = await this.parts.identity.validateToken(login.token);
    return info && { token: login.token, info };
  }
}
