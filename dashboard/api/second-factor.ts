/**
 * Enrolment and removal of the user's own second factor. The password authenticates, not the
 * session.
 */
import { call } from './http.ts';

export interface Owner {
  readonly id?: string | undefined;
  readonly name?: string;
  readonly domain?: { readonly name: string };
  readonly password: string;
}

export interface FactorOffer {
  readonly secret: string;
  readonly uri: string;
}

const post = <T>(action: string, body: object) =>
  call<T>(`/second-factor/${action}`, { method: 'POST', body, mayBeRefused: true });

export const offerFactor = (user: Owner): Promise<FactorOffer> => post('offer', { user });

export const enrolFactor = (
  user: Owner,
  secret: string,
  passcode: string,
): Promise<{ readonly recovery_codes: readonly string[] }> =>
  post('enrol', { user, secret, passcode });

export const removeFactor = (user: Owner, passcode: string): Promise<void> =>
  post('remove', { user, passcode });

export async function hasFactor(userId: string): Promise<boolean> {
  const { user } = await call<{
    readonly user: { readonly options?: { readonly multi_factor_auth_rules?: string[][] } };
  }>(`/api/identity/v3/users/${userId}`);
  return user.options?.multi_factor_auth_rules?.flat().includes('totp') === true;
}
