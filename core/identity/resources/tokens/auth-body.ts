/** The body of a login: authentication methods and the requested scope. */
import Type, { type Static } from 'typebox';
import type { AuthCredential, RequestedScope } from '../../authenticate/authenticator.ts';
import { badRequest, identityFailure } from '../../failures.ts';

const short = Type.String({ maxLength: 255 });
const domain = Type.Object({ id: Type.Optional(short), name: Type.Optional(short) });
const reference = Type.Object({
  id: Type.Optional(short),
  name: Type.Optional(short),
  domain: Type.Optional(domain),
});
export const userWithPassword = Type.Object({
  ...reference.properties,
  password: Type.String({ maxLength: 4096 }),
});
const identity = Type.Object({
  methods: Type.Array(Type.String({ maxLength: 64 }), { maxItems: 8 }),
  password: Type.Optional(
    Type.Object({
      user: userWithPassword,
    }),
  ),
  token: Type.Optional(Type.Object({ id: Type.String({ maxLength: 4096 }) })),
  totp: Type.Optional(
    Type.Object({
      user: Type.Object({ ...reference.properties, passcode: Type.String({ maxLength: 64 }) }),
    }),
  ),
  application_credential: Type.Optional(
    Type.Object({
      id: Type.Optional(short),
      name: Type.Optional(short),
      secret: Type.String({ maxLength: 1024 }),
      user: Type.Optional(reference),
    }),
  ),
});
const scope = Type.Union([
  Type.String({ maxLength: 64 }),
  Type.Object({
    unscoped: Type.Optional(Type.Object({})),
    project: Type.Optional(reference),
    domain: Type.Optional(domain),
    system: Type.Optional(Type.Object({ all: Type.Optional(Type.Boolean()) })),
    'OS-TRUST:trust': Type.Optional(Type.Object({ id: Type.Optional(short) })),
  }),
]);
export const authBody = Type.Object({
  auth: Type.Object({ identity, scope: Type.Optional(scope) }),
});

export function authCredentialsOf(input: Static<typeof identity>): AuthCredential[] {
  const missing = (method: string) => badRequest(`Expecting to find ${method} in identity.`);
  return [...new Set(input.methods)].map((method): AuthCredential => {
    switch (method) {
      case 'password': {
        if (input.password === undefined) throw missing(method);
        const { password, ...user } = input.password.user;
        return { method, user: named(user, 'identity/password/user'), password };
      }
      case 'totp': {
        if (input.totp === undefined) throw missing(method);
        const { passcode, ...user } = input.totp.user;
        return { method, user: named(user, 'identity/totp/user'), passcode };
      }
      case 'token':
        if (input.token === undefined) throw missing(method);
        return { method, token: input.token.id };
      case 'application_credential': {
        if (input.application_credential === undefined) throw missing(method);
        const { secret, user, ...credential } = input.application_credential;
        return { method, credential, user, secret };
      }
      default:
        throw identityFailure('method-unsupported');
    }
  });
}

export function scopeOf(input: Static<typeof scope> | undefined): RequestedScope {
  if (input === undefined) return { kind: 'default' };
  if (typeof input === 'string') {
    if (input === 'unscoped') return { kind: 'unscoped' };
    throw badRequest(
      'Invalid scope. Use "unscoped", or an object that names a project, domain, trust or the system.',
    );
  }
  const parts = Object.keys(input);
  if (parts.length > 1) throw badRequest('Authentication cannot be scoped to several targets.');
  if (input.project !== undefined)
    return { kind: 'project', project: named(input.project, 'scope/project') };
  if (input.domain !== undefined)
    return { kind: 'domain', domain: named(input.domain, 'scope/domain') };
  const trust = input['OS-TRUST:trust'];
  if (trust?.id !== undefined) return { kind: 'trust', trustId: trust.id };
  if (input.system?.all === true) return { kind: 'system' };
  if (input.unscoped !== undefined) return { kind: 'unscoped' };
  throw badRequest('Expecting to find a target in scope.');
}

function named<R extends { readonly id?: string; readonly name?: string }>(
  input: R,
  field: string,
): R {
  if (input.id !== undefined || input.name !== undefined) return input;
  throw badRequest(`Invalid input for field ${field}: id or name must be present.`);
}
