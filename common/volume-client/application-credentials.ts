/** Logins with fewer rights than their creator's, for hosts and nodes. */
import Type, { type Static } from 'typebox';
import { Failure, isFailure } from '../failure.ts';
import { type ApiSession, ifFound } from './volume-api.ts';

export interface NewCredential {
  readonly name: string;
  readonly description: string;
  /**
   * Everything that the credential may request of the volume API. A path follows the project's ID.
   */
  readonly requests: readonly (readonly [method: string, path: string])[];
}

const withId = Type.Object({ id: Type.String() });
const listed = Type.Array(
  Type.Object({ id: Type.String(), access_rules: Type.Optional(Type.Array(withId)) }),
);

export type Credential = Static<typeof listed>[number];

const ofUser = ({ credentials, user }: ApiSession) => `${credentials.identityUrl}/users/${user.id}`;

export async function createCredential(session: ApiSession, { requests, ...names }: NewCredential) {
  const access_rules = requests.map(([method, path]) => ({
    service: 'volumev3',
    method,
    path: `/v3/*/${path}`,
  }));
  const body = { application_credential: { ...names, access_rules } };
  try {
    const reply = await session.send('POST', `${ofUser(session)}/application_credentials`, body);
    const { id, secret } = Object(reply).application_credential;
    return { id: String(id), secret: String(secret) };
  } catch (cause) {
    if (!isFailure(cause, 'denied')) throw cause;
    const message = `The openrc cannot create the application credential ${names.name} (${cause.sentence}). Use one with a password, or with an unrestricted application credential`;
    throw new Failure('denied', cause.code, message, { cause });
  }
}

export async function findCredential(session: ApiSession, name: string) {
  const path = `${ofUser(session)}/application_credentials?${new URLSearchParams({ name })}`;
  return (await session.get(path, 'application_credentials', listed)).at(0);
}

/** Also deletes the access rules that only this credential has. */
export async function deleteCredential(session: ApiSession, { id, access_rules = [] }: Credential) {
  await ifFound(session.send('DELETE', `${ofUser(session)}/application_credentials/${id}`));
  for (const rule of access_rules)
    await ifFound(session.send('DELETE', `${ofUser(session)}/access_rules/${rule.id}`)).catch(
      unlessShared,
    );
}

/** Keystone refuses to delete a rule that another credential has. */
function unlessShared(error: unknown): void {
  if (!isFailure(error, 'denied')) throw error;
}

/** The body of Keystone's login. */
export const authOf = (application_credential: {
  readonly id: string;
  readonly secret: string;
}) => ({
  identity: { methods: ['application_credential'], application_credential },
});
