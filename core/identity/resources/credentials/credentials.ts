/** User credentials, encrypted at rest: EC2 key pairs (the S3 keys) and opaque blobs. */

import { sql } from 'kysely';
import Type from 'typebox';
import { isoMicros, type Random } from '#common';
import { isSshKey, reservedForSsh } from '#common/crypto/ssh-keys';
import type { Route } from '#core/api';
import { deleteRows, findRow, insertRows, updateRows } from '#core/state';
import { factorTypes, findEnrolment } from '../../authenticate/second-factor.ts';
import { callerOf, type IdentityCaller, parameter, type Request, route } from '../../caller.ts';
import type { Db, IdentityCore, Tx } from '../../core.ts';
import { badRequest, forbidden, forbiddenAction, identityFailure } from '../../failures.ts';
import { objectIn } from '../../json-object.ts';
import {
  credentialIdOf,
  type KeyPair,
  keyTypes,
  pairIn,
  purposeOf,
  type StoredKeyPair,
  secretOf,
  suspendedKeyType,
  suspenderOf,
  withSuspender,
} from '../../rules/s3-keys.ts';
import type { CredentialRow } from '../../tables.ts';
import * as fields from '../fields.ts';
import { projects } from '../projects/project-rows.ts';
import { onDuplicate } from '../removal.ts';
import { isDelegated } from '../roles/delegation.ts';
import { rowsOf, users } from '../rows.ts';
import { linked, listReply, listRows, type View } from '../views.ts';

const upper = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789';
const alphanumeric = `${upper}abcdefghijklmnopqrstuvwxyz`;

const pick = (random: Random, from: string, count: number) =>
  Array.from({ length: count }, () => from.charAt(random.below(from.length))).join('');

/** Alphanumeric only, because many tools mishandle `/` and `+` in a secret. */
export function newKeyPair(random: Random): KeyPair {
  return { accessKey: pick(random, upper, 20), secretKey: pick(random, alphanumeric, 40) };
}

export interface KeyOptions {
  readonly name?: string | undefined;
  readonly expiresAtUs?: number | undefined;
  readonly applicationCredentialId?: string | undefined;
}

export async function insertKeyPair(
  core: IdentityCore,
  transaction: Tx,
  owner: { readonly userId: string; readonly projectId: string },
  pair: KeyPair,
  { name, expiresAtUs, applicationCredentialId }: KeyOptions = {},
): Promise<CredentialRow> {
  const id = credentialIdOf(pair.accessKey);
  const blob = {
    access: pair.accessKey,
    secret: pair.secretKey,
    trust_id: null,
    app_cred_id: applicationCredentialId ?? null,
    // The data plane's copy of identity has the blob, and not `extra`.
    expires_at: expiryText(expiresAtUs),
  };
  const row: CredentialRow = {
    id,
    user_id: owner.userId,
    project_id: owner.projectId,
    type: 'ec2',
    sealed_blob: core.sealer.seal(purposeOf(id), JSON.stringify(blob)),
    extra: JSON.stringify({ name, created_at: isoMicros(core.clock.nowUs()) }),
    access_hash: id,
  };
  await onDuplicate('credential', id, () => insertRows(transaction, 'identity_credential', row));
  return row;
}

/** Keeps what is not given, and whatever else the key has, such as a binding. */
export async function changeKeyPair(
  core: IdentityCore,
  transaction: Tx,
  row: CredentialRow,
  change: {
    readonly secret: string | undefined;
    readonly name: string | undefined;
    readonly projectId: string | undefined;
    readonly expiresAtUs: number | null | undefined;
  },
): Promise<void> {
  const { secret, name, projectId, expiresAtUs } = change;
  const blob = {
    ...objectIn(secretOf(core, row)),
    ...(secret !== undefined && { secret }),
    ...(expiresAtUs !== undefined && { expires_at: expiryText(expiresAtUs ?? undefined) }),
  };
  await updateRows(
    transaction,
    'identity_credential',
    { id: row.id },
    {
      sealed_blob: core.sealer.seal(purposeOf(row.id), JSON.stringify(blob)),
      extra: JSON.stringify({ ...objectIn(row.extra), ...(name !== undefined && { name }) }),
      project_id: projectId ?? row.project_id,
    },
  );
}

const expiryText = (us: number | undefined) => (us === undefined ? undefined : isoMicros(us));

/**
 * S3 looks for a key here first, so a key with the same ID would disable the IAM key of any
 * project.
 */
export async function refuseIamKey(
  { s3Keys }: IdentityCore,
  pair: KeyPair | undefined,
): Promise<void> {
  if (pair !== undefined && (await s3Keys?.isIamKey(pair.accessKey)) === true)
    throw identityFailure('duplicate', {
      what: 'credential',
      name: credentialIdOf(pair.accessKey),
    });
}

export const findByAccessKey = (db: Db, accessKey: string): Promise<CredentialRow | undefined> =>
  findRow(db, 'identity_credential', { access_hash: credentialIdOf(accessKey) });

/** A key is bound to the application credential that created it, so it cannot gain roles. */
export function delegatorOf(request: Request, projectId: string | null): string | undefined {
  const { info } = callerOf(request);
  refuseRestricted(request);
  if (info.applicationCredential === undefined) return undefined;
  if (info.scope.kind !== 'project' || info.scope.id !== projectId)
    throw forbidden(
      'An application credential can create keys only in its own project. Log in to the other project.',
    );
  return info.applicationCredential.id;
}

/**
 * Changing a stored key could loosen its binding, so only the user's own login may change the key.
 */
export function refuseDelegated(request: Request): void {
  refuseActingForUser(request);
  if (callerOf(request).info.applicationCredential !== undefined)
    throw forbidden('An application credential cannot change credentials. Log in with a password.');
}

/** A token obtained through a trust or a signature must not access the user's secrets. */
function refuseActingForUser(request: Request): void {
  if (isDelegated(request))
    throw forbiddenAction('Delegated tokens cannot access credentials directly');
}

export function refuseRestricted(request: Request): void {
  refuseActingForUser(request);
  if (callerOf(request).info.applicationCredential?.unrestricted === false)
    throw forbidden(
      'A restricted application credential cannot manage credentials. Use an unrestricted one, or log in with a password.',
    );
}

/**
 * A key has all of its user's roles and outlives an application credential, so an application
 * credential sees only the secrets of the keys that are bound to it. An administrator can read the
 * secrets anyway. Nobody sees the secret of an SSH key, which therefore signs no request.
 */
export function maySeeSecret(request: Request, pair: StoredKeyPair): boolean {
  if (isSshKey(pair.accessKey)) return false;
  const id = callerOf(request).info.applicationCredential?.id;
  return (
    id === undefined ||
    id === pair.applicationCredentialId ||
    request.may('identity:list_credentials')
  );
}

/** An application credential, or a login without the passcode, must not gain the factor. */
async function mayAccessFactor(db: Db, request: Request): Promise<boolean> {
  const { userId, info } = callerOf(request);
  if (request.may('identity:list_credentials')) return true;
  if (info.applicationCredential !== undefined) return false;
  return info.methods.includes('totp') || (await findEnrolment(db, userId)) === undefined;
}

async function checkFactorAccess(db: Db, request: Request, ...types: readonly string[]) {
  if (types.some((type) => factorTypes.includes(type)) && !(await mayAccessFactor(db, request)))
    throw forbidden(
      'This login cannot read or change a second factor. Log in with the password and a passcode.',
    );
}

const credentials = rowsOf('identity_credential', 'credential');

function credentialView(core: IdentityCore, request: Request, row: CredentialRow): View {
  const { sealed_blob: _, access_hash: __, extra, ...rest } = row;
  const stored = secretOf(core, row);
  const pair = keyTypes.includes(row.type) ? pairIn(stored) : undefined;
  const isHidden = pair !== undefined && !maySeeSecret(request, pair);
  const blob = isHidden ? JSON.stringify({ access: pair.accessKey, secret: null }) : stored;
  return { ...fields.parseExtra(extra), ...rest, blob };
}

const blob = Type.String({ minLength: 1, maxLength: 65_535 });
const kind = Type.String({ minLength: 1, maxLength: 255 });
const known = ['user_id', 'project_id', 'type', 'blob'];

const targetOfRow = (row: CredentialRow | undefined) => ({
  target: { credential: row && { user_id: row.user_id, id: row.id } },
});

export function credentialRoutes(core: IdentityCore): Route<IdentityCaller>[] {
  const { db } = core;
  const byId = async (request: Request) =>
    targetOfRow(await credentials.find(db, parameter(request, 'credential_id')));
  const theCredential = (request: Request, from: Db = db) =>
    credentials.get(from, parameter(request, 'credential_id'));
  const reply = (request: Request, row: CredentialRow) => ({
    credential: linked(request, 'credentials', credentialView(core, request, row)),
  });
  return [
    route.get('/v3/credentials', {
      policy: 'any-token',
      handle: async (request) => {
        refuseRestricted(request);
        // A caller without access to all credentials sees only their own.
        const own = sql<boolean>`user_id = ${callerOf(request).userId}`;
        const noFactor = sql<boolean>`type not in (${sql.join(factorTypes)})`;
        const visible = (await mayAccessFactor(db, request)) ? [own] : [own, noFactor];
        const page = await listRows<CredentialRow>(
          request,
          db,
          {
            table: 'identity_credential',
            filters: { user_id: 'text', type: 'text', project_id: 'text' },
            sortKeys: ['id', 'type', 'user_id'],
            defaultSort: 'id',
            limitMax: core.settings.listMax,
          },
          request.may('identity:list_credentials') ? [] : visible,
        );
        const views = page.rows.map((row) =>
          linked(request, 'credentials', credentialView(core, request, row)),
        );
        return listReply(request, 'credentials', views, page.next);
      },
    }),
    route.post('/v3/credentials', {
      policy: 'identity:create_credential',
      body: Type.Object({
        credential: Type.Object({
          blob,
          type: kind,
          user_id: Type.Optional(fields.id),
          project_id: Type.Optional(fields.nullable(fields.id)),
        }),
      }),
      target: (request) => ({
        target: {
          credential: { user_id: request.body.credential.user_id ?? request.caller?.userId },
        },
      }),
      handle: async (request) => {
        const { credential } = request.body;
        const caller = callerOf(request);
        const projectId = credential.project_id ?? null;
        const pair = pairIn(credential.blob);
        const isKey = keyTypes.includes(credential.type);
        if (isKey) requireKeyPair(pair, projectId, true);
        const isKeyPair = isKey && pair !== undefined;
        const delegator = delegatorOf(request, projectId);
        await checkFactorAccess(db, request, credential.type);
        if (isKeyPair) await refuseIamKey(core, pair);
        const blob =
          isKeyPair && delegator !== undefined
            ? JSON.stringify({
                access: pair.accessKey,
                secret: pair.secretKey,
                app_cred_id: delegator,
                expires_at: expiryText(pair.expiresAtUs),
              })
            : credential.blob;
        const id = isKeyPair ? credentialIdOf(pair.accessKey) : core.newId();
        const row: CredentialRow = {
          id,
          user_id: credential.user_id ?? caller.userId,
          project_id: projectId,
          type: credential.type,
          sealed_blob: core.sealer.seal(purposeOf(id), blob),
          extra: JSON.stringify({
            ...fields.extraOf(credential, known),
            ...(isKeyPair && { created_at: isoMicros(core.clock.nowUs()) }),
          }),
          access_hash: isKeyPair ? id : null,
        };
        await core.change(async (transaction) => {
          await users.get(transaction, row.user_id);
          if (projectId !== null) await projects.get(transaction, projectId);
          await credentials.insert(transaction, row);
        });
        return { status: 201, body: reply(request, row) };
      },
    }),
    route.get('/v3/credentials/:credential_id', {
      policy: 'identity:get_credential',
      target: byId,
      handle: async (request) => {
        refuseRestricted(request);
        const row = await theCredential(request);
        await checkFactorAccess(db, request, row.type);
        return { body: reply(request, row) };
      },
    }),
    route.patch('/v3/credentials/:credential_id', {
      policy: 'identity:update_credential',
      body: Type.Object({
        credential: Type.Object({
          blob: Type.Optional(blob),
          type: Type.Optional(kind),
          user_id: Type.Optional(fields.id),
          project_id: Type.Optional(fields.nullable(fields.id)),
        }),
      }),
      target: byId,
      handle: async (request) => {
        const { credential } = request.body;
        refuseDelegated(request);
        const present = await theCredential(request);
        await checkFactorAccess(db, request, present.type, credential.type ?? present.type);
        if (credential.blob !== undefined || keyTypes.includes(credential.type ?? ''))
          await refuseIamKey(core, pairIn(credential.blob ?? secretOf(core, present)));
        const row = await core.change(async (transaction) => {
          const before = await theCredential(request, transaction);
          const userId = credential.user_id ?? before.user_id;
          // Reassigning a credential requires the right to create one for the new owner.
          if (
            !request.may('identity:create_credential', {
              target: { credential: { user_id: userId } },
            })
          )
            throw forbiddenAction('identity:update_credential');
          const pair = pairIn(credential.blob ?? secretOf(core, before));
          const type = credential.type ?? before.type;
          const projectId = fields.updatedValue(credential.project_id, before.project_id);
          const isKey = keyTypes.includes(type);
          const isChosen = credential.blob !== undefined || !keyTypes.includes(before.type);
          if (isKey) requireKeyPair(pair, projectId, isChosen);
          await users.get(transaction, userId);
          const suspender = suspenderAfter(request, before, type);
          const extra = fields.mergeExtra(before.extra, fields.extraOf(credential, known));
          const after: CredentialRow = {
            ...before,
            user_id: userId,
            project_id: projectId,
            type,
            access_hash: isKey && pair !== undefined ? credentialIdOf(pair.accessKey) : null,
            sealed_blob:
              credential.blob === undefined
                ? before.sealed_blob
                : core.sealer.seal(purposeOf(before.id), credential.blob),
            extra: isKey ? withSuspender(extra, suspender) : extra,
          };
          await credentials.update(transaction, after);
          return after;
        });
        return { body: reply(request, row) };
      },
    }),
    route.delete('/v3/credentials/:credential_id', {
      policy: 'identity:delete_credential',
      target: byId,
      handle: async (request) => {
        refuseDelegated(request);
        await core.change(async (transaction) => {
          const { id, type } = await theCredential(request, transaction);
          await checkFactorAccess(transaction, request, type);
          await deleteRows(transaction, 'identity_credential', { id });
        });
        return { status: 204 };
      },
    }),
  ];
}

/** Only an administrator changes a key that an administrator has suspended. */
function suspenderAfter(request: Request, before: CredentialRow, type: string) {
  const present = suspenderOf(before);
  if (present === 'administrator' && !request.may('identity:list_credentials'))
    throw forbidden(
      'An administrator has suspended this key. Ask an administrator to resume it, or create a new key.',
    );
  if (type !== suspendedKeyType) return undefined;
  const isHolder = before.user_id === callerOf(request).userId;
  return isHolder ? (present ?? 'holder') : 'administrator';
}

function requireKeyPair(
  pair: StoredKeyPair | undefined,
  projectId: string | null,
  isChosen: boolean,
): void {
  if (pair === undefined || projectId === null)
    throw badRequest('An ec2 credential needs a project_id and a blob with access and secret.');
  if (isChosen && isSshKey(pair.accessKey)) throw badRequest(reservedForSsh);
}
