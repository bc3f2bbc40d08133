/** The calls of `pileus apply` and `pileus export` over HTTP, for a cloud on another machine. */
import Type from 'typebox';
import { Failure } from '#common';
import { type Caller, type Route, routesFor } from '#core/api';
import type { CallName } from './calls/call-table.ts';
import type { OperatorCall } from './cloud/operator-calls.ts';

const route = routesFor<Caller>();

const reads = [
  ...['tenant-project-list', 'tenant-bucket-list', 'tenant-user-show', 'tenant-volume-list'],
  ...['user-list', 'tenant-iam-list', 'forecast-code', 'target-list', 'target-compare'],
  ...['share-list', 'region-behind-list'],
] as const satisfies readonly CallName[];

/** None of these calls deletes a bucket or a volume. */
const changes = [
  ...['tenant-project-create', 'tenant-policy-set', 'tenant-grant-set', 'tenant-user-create'],
  ...['tenant-user-policy-set', 'tenant-role-set', 'tenant-key-set', 'quota-set'],
  ...['bucket-create', 'bucket-quota', 'bucket-set', 'tenant-public-set', 'user-key-suspend'],
  ...['user-role', 'user-password', 'user-enable', 'user-disable', 'user-key-delete'],
  ...['volume-create', 'volume-set', 'volume-extend', 'target-set', 'target-remove'],
  ...['share-create', 'share-set'],
] as const satisfies readonly CallName[];

export type TenantCallName = (typeof reads)[number] | (typeof changes)[number];

/**
 * These arguments would read a file of the server, or data that the caller's token need not open.
 */
const localArguments = ['file', 'object', 'image'];

export const tenantRoutes = (call: OperatorCall): Route<Caller>[] => [
  route.post('/v1/tenants/:call', {
    policy: 'tenants:apply',
    body: Type.Record(Type.String(), Type.Unknown()),
    handle: async ({ params, body }) => {
      const name = [...reads, ...changes].find((one) => one === params.call);
      if (name === undefined || localArguments.some((one) => one in body)) {
        const detail = 'This is no call of `pileus apply`. Use the release that the cloud runs';
        throw new Failure('invalid', 'body-invalid', detail, { facts: { detail } });
      }
      return {
        body: { result: (await call(name, body)) ?? null },
        headers: { 'Cache-Control': 'no-store' },
        isQuestion: reads.some((one) => one === name),
      };
    },
  }),
];
