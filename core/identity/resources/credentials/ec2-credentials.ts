/** EC2 key pairs of users (OS-EC2), which are the S3 keys. */

import Type from 'typebox';
import { accessKeyOfSshKey, parseSshKey } from '#common/crypto/ssh-keys';
import { messageOf } from '#common/failure';
import type { Route } from '#core/api';
import { type IdentityCaller, parameter, type Request, route } from '../../caller.ts';
import type { Db, IdentityCore } from '../../core.ts';
import { badRequest } from '../../failures.ts';
import { keyPairOf, keyTypes } from '../../rules/s3-keys.ts';
import type { CredentialRow } from '../../tables.ts';
import { ownerTarget } from '../actors/users.ts';
import * as fields from '../fields.ts';
import { projects } from '../projects/project-rows.ts';
import { users } from '../rows.ts';
import { listReply, requireRow, type View } from '../views.ts';
import {
  delegatorOf,
  findByAccessKey,
  insertKeyPair,
  maySeeSecret,
  newKeyPair,
  refuseDelegated,
  refuseIamKey,
  refuseRestricted,
} from './credentials.ts';
import { describeKeys } from './key-details.ts';

function ec2View(core: IdentityCore, request: Request, row: CredentialRow): View {
  const pair = keyPairOf(core, row);
  const path = `/v3/users/${row.user_id}/credentials/OS-EC2/${pair?.accessKey ?? row.id}`;
  return {
    credential_id: row.id,
    user_id: row.user_id,
    tenant_id: row.project_id,
    access: pair?.accessKey,
    secret: pair && (maySeeSecret(request, pair) ? pair.secretKey : null),
    trust_id: null,
    links: { self: `${request.baseUrl}${path}` },
  };
}

async function ec2Views(core: IdentityCore, request: Request, rows: readonly CredentialRow[]) {
  const details = await describeKeys(core, rows);
  return rows.map((row, at) => ({ ...ec2View(core, request, row), ...details[at] }));
}

async function readSshKey(text: string | undefined) {
  if (text === undefined) return undefined;
  return await parseSshKey(text).catch((error: unknown) => {
    throw badRequest(`ssh_public_key: ${messageOf(error)}.`);
  });
}

export function ec2Routes(core: IdentityCore): Route<IdentityCaller>[] {
  const { db } = core;
  const target = ownerTarget(db);
  const theUser = (request: Request) => users.get(db, parameter(request, 'user_id'));
  const theKey = async (request: Request, from: Db) => {
    const access = parameter(request, 'access');
    const row = await findByAccessKey(from, access);
    // Another user's key gives 404.
    const own = row?.user_id === parameter(request, 'user_id') ? row : undefined;
    return requireRow(own, 'credential', access);
  };
  return [
    route.get('/v3/users/:user_id/credentials/OS-EC2', {
      policy: 'identity:ec2_list_credentials',
      target,
      handle: async (request) => {
        refuseRestricted(request);
        const user = await theUser(request);
        const rows = await db
          .selectFrom('identity_credential')
          .selectAll()
          .where('user_id', '=', user.id)
          .where('type', 'in', keyTypes)
          .orderBy('id')
          .limit(core.settings.listMax)
          .execute();
        return listReply(request, 'credentials', await ec2Views(core, request, rows));
      },
    }),
    route.post('/v3/users/:user_id/credentials/OS-EC2', {
      policy: 'identity:ec2_create_credential',
      body: Type.Object({
        tenant_id: fields.id,
        name: Type.Optional(fields.nullable(fields.name)),
        expires_at: Type.Optional(fields.nullable(Type.String({ maxLength: 64 }))),
        /** Makes the key an SSH key, for SFTP. */
        ssh_public_key: Type.Optional(Type.String({ maxLength: 8_192 })),
      }),
      target,
      handle: async (request) => {
        const user = await theUser(request);
        const { tenant_id: projectId, name, expires_at: expiry } = request.body;
        await projects.get(db, projectId);
        const malformed = 'expires_at must be a time in ISO 8601, such as 2030-01-31T12:00:00Z.';
        const ssh = await readSshKey(request.body.ssh_public_key);
        const accessKey = ssh && accessKeyOfSshKey(ssh.digest, user.id);
        const pair = { ...newKeyPair(core.random), ...(accessKey && { accessKey }) };
        if (ssh !== undefined) await refuseIamKey(core, pair);
        const options = {
          name: name ?? (ssh?.comment || undefined),
          expiresAtUs: fields.expiryIn(expiry, core.clock, malformed) ?? undefined,
          applicationCredentialId: delegatorOf(request, projectId),
        };
        const row = await core.change((transaction) =>
          insertKeyPair(core, transaction, { userId: user.id, projectId }, pair, options),
        );
        const [credential] = await ec2Views(core, request, [row]);
        return { status: 201, body: { credential } };
      },
    }),
    route.get('/v3/users/:user_id/credentials/OS-EC2/:access', {
      policy: 'identity:ec2_get_credential',
      target,
      handle: async (request) => {
        refuseRestricted(request);
        const [credential] = await ec2Views(core, request, [await theKey(request, db)]);
        return { body: { credential } };
      },
    }),
    route.delete('/v3/users/:user_id/credentials/OS-EC2/:access', {
      policy: 'identity:ec2_delete_credential',
      target,
      handle: async (request) => {
        refuseDelegated(request);
        await core.change(async (transaction) => {
          const { id } = await theKey(request, transaction);
          await transaction.deleteFrom('identity_credential').where('id', '=', id).execute();
        });
        return { status: 204 };
      },
    }),
  ];
}
