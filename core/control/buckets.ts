/** What S3 lacks for a project's buckets: access, folder sizes, restores and codes. */

import Type from 'typebox';
import { Failure, isFailure, parseIsoTime } from '#common';
import { type ApiRequest, type Caller, closedObject, type Route, routesFor } from '#core/api';
import type { OperatorCall } from './cloud/operator-calls.ts';

const route = routesFor<Caller>();
const Key = Type.String({ maxLength: 1_024 });
const scope = {
  mode: Type.Enum(['revert', 'undelete']),
  prefix: Type.Optional(Key),
  /** Required for `revert`. */
  at: Type.Optional(Type.String({ maxLength: 64 })),
};

/** The call applies the bucket's policy to the requester, as S3 would. */
export function bucketOf(request: ApiRequest<Caller, unknown>) {
  const { caller, params, headers, remoteAddress: address, isSecure } = request;
  const { referer, 'user-agent': agent } = headers;
  const ofConditions = { ...(referer && { referer }), ...(agent && { 'user-agent': agent }) };
  return {
    project: `AUTH_${caller?.projectId}`,
    container: params.name,
    requester: { token: String(headers['x-auth-token']), address, isSecure, headers: ofConditions },
  };
}

function scopeOf({ mode, prefix = '', at }: { mode: string; prefix?: string; at?: string }) {
  const atUs = at === undefined && mode === 'undelete' ? 0 : parseIsoTime(at ?? '');
  const detail = 'at must be a time, such as 2026-03-01T12:00:00Z';
  if (atUs === undefined)
    throw new Failure('invalid', 'body-invalid', detail, { facts: { detail } });
  return { mode, prefix, atMs: Math.floor(atUs / 1_000) };
}

export const bucketRoutes = (call: OperatorCall): Route<Caller>[] => [
  route.get('/v1/erasure-code', {
    policy: 'cloud:get',
    handle: async () => {
      const forecast = await call('forecast-code', {}).catch((error: unknown) => {
        // No code fits the devices.
        if (!isFailure(error, 'conflict') && !isFailure(error, 'invalid')) throw error;
      });
      return { body: { erasure_code: forecast?.code ?? null } };
    },
  }),
  route.put('/v1/buckets/:name/erasure-code', {
    policy: 'bucket_code:set',
    body: closedObject({
      k: Type.Integer(),
      m: Type.Integer(),
      force: Type.Optional(Type.Boolean()),
    }),
    handle: async (request) => {
      const { project, container } = bucketOf(request);
      const { force = false, ...named } = request.body;
      const { code } = await call('forecast-code', { code: named, force });
      return { body: { bucket: await call('bucket-create', { project, container, code }) } };
    },
  }),
  route.get('/v1/buckets/:name/access', {
    policy: 'bucket_access:list',
    handle: async (request) => {
      const hidesNames = !request.may('bucket_access:list_users');
      return { body: { access: await call('access-list', { ...bucketOf(request), hidesNames }) } };
    },
  }),
  route.get('/v1/buckets/:name/public-access', {
    policy: 'bucket_public:get',
    handle: async (request) => {
      const endpoint = request.query.get('endpoint');
      const args = { ...bucketOf(request), ...(endpoint !== null && { endpoint }) };
      return { body: { public_access: await call('bucket-public-show', args) } };
    },
  }),
  route.put('/v1/buckets/:name/public-access', {
    policy: 'bucket_public:set',
    body: closedObject({
      level: Type.Enum(['off', 'read', 'list']),
      keep_links: Type.Optional(Type.Boolean()),
    }),
    handle: async (request) => {
      const bucket = await call('bucket-public', {
        ...bucketOf(request),
        access: request.body.level,
        ...(request.body.keep_links && { keepLinks: true }),
      });
      const is_website = Boolean(bucket.website_urls?.length);
      return {
        body: {
          public_access: {
            level: bucket.public,
            is_website,
            refuses_v2_links: bucket.refuses_v2_links,
          },
        },
      };
    },
  }),
  route.put('/v1/buckets/:name/website', {
    policy: 'bucket_public:set',
    body: closedObject({ enabled: Type.Boolean(), keep_links: Type.Optional(Type.Boolean()) }),
    handle: async (request) => {
      const args = {
        ...bucketOf(request),
        isOn: request.body.enabled,
        ...(request.body.keep_links && { keepLinks: true }),
      };
      return { body: { public_access: await call('bucket-website', args) } };
    },
  }),
  route.delete('/v1/buckets/:name/links', {
    policy: 'bucket_public:set',
    handle: async (request) => {
      await call('bucket-links-end', bucketOf(request));
      return { status: 204 };
    },
  }),
  route.delete('/v1/buckets/:name/v2-links-ban', {
    policy: 'bucket_public:set',
    handle: async (request) => {
      await call('bucket-v2-links-allow', bucketOf(request));
      return { status: 204 };
    },
  }),
  route.get('/v1/buckets/:name/folders', {
    policy: 'usage:list',
    handle: async (request) => {
      const { query } = request;
      const nameMarker = query.get('key_marker');
      const versionMarker = query.get('version_marker') ?? '';
      const { folders, next } = await call('bucket-folder-list', {
        ...bucketOf(request),
        prefix: query.get('prefix') ?? '',
        ...(nameMarker && { after: { nameMarker, versionMarker } }),
      });
      const markers = next && { key_marker: next.nameMarker, version_marker: next.versionMarker };
      return { body: { folders, next: markers ?? null } };
    },
  }),
  route.get('/v1/buckets/:name/restore', {
    policy: 'bucket_restore:get',
    handle: async (request) => ({
      body: { restore: await call('bucket-restore-show', bucketOf(request)) },
    }),
  }),
  route.post('/v1/buckets/:name/restore/preview', {
    policy: 'bucket_restore:get',
    isQuestion: true,
    body: closedObject({ ...scope, after: Type.Optional(Key) }),
    handle: async (request) => {
      const { body } = request;
      const args = { ...bucketOf(request), ...scopeOf(body), after: body.after ?? '' };
      return { body: { preview: await call('bucket-restore-plan', args) } };
    },
  }),
  route.post('/v1/buckets/:name/restore', {
    policy: 'bucket_restore:start',
    body: closedObject({ ...scope, expected: Type.Optional(Type.Integer({ minimum: 0 })) }),
    handle: async (request) => {
      const { body } = request;
      const args = { ...bucketOf(request), ...scopeOf(body), expected: body.expected ?? 0 };
      return { status: 202, body: { restore: await call('bucket-restore-start', args) } };
    },
  }),
  route.delete('/v1/buckets/:name/restore', {
    policy: 'bucket_restore:cancel',
    handle: async (request) => {
      await call('bucket-restore-cancel', bucketOf(request));
      return { status: 204 };
    },
  }),
];
