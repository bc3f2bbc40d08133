/**
 * MinIO's admin API on the IAM of the caller's project (../../iam/DESIGN.md). It is loaded on
 * demand.
 */

import type { Static, TSchema } from 'typebox';
import { Value } from 'typebox/value';
import { buildAnswer, isFailure, listingBytes } from '#common';
import { heldBytesOf } from '../../../build-reply.ts';
import { DeclaredInputs, DeclaredNames } from '../../../declared-inputs.ts';
import { readDocument, textOf } from '../../body/read-document.ts';
import type { Dispatch, DispatchServices } from '../../context.ts';
import { findBucket } from '../../dispatch/authorizer.ts';
import { emptyReply } from '../../reply/reply.ts';
import type { RequestTrace, S3Reply, S3Request } from '../../request/request.ts';
import type { RequestHead } from '../../request/request-head.ts';
import { authenticate } from '../../sigv4/authenticate.ts';
import type { AuthenticateOptions } from '../../sigv4/authenticated.ts';
import { findKey } from '../../sigv4/find-key.ts';
import type { AdminCall, AdminInput, AdminOperation, AdminOperations } from './admin-call.ts';
import { AdminFailure, accessDenied, renderedAdminError } from './admin-failure.ts';
import { authorizeCall } from './authorize-call.ts';
import { policyOperations } from './canned-policies.ts';
import { type Algorithm, decryptBody, encryptBody, replyAlgorithmOf } from './encrypted-body.ts';
import { groupOperations } from './groups.ts';
import { serverOperations } from './server-info.ts';
import { serviceAccountOperations } from './service-accounts.ts';
import { configOperations } from './target-config.ts';
import { userOperations } from './users.ts';

export const adminOperations: AdminOperations = {
  ...userOperations,
  ...groupOperations,
  ...policyOperations,
  ...serviceAccountOperations,
  ...serverOperations,
  ...configOperations,
};

export interface AdminRoute {
  readonly name: string;
  readonly run: Dispatch;
  /** What to authenticate, and how. */
  readonly head: RequestHead;
  readonly proving: AuthenticateOptions;
  refuse(error: unknown, requestId: string): S3Reply;
}

interface Arrived {
  readonly head: RequestHead;
  /** The object key that the path would name: `admin/VERSION/OPERATION`. */
  readonly key: string;
  readonly query: ReadonlyMap<string, string>;
  readonly trace: RequestTrace;
}

const bodyBytesMax = 131_072;

/** Undefined for a request for an object of a bucket that is named `minio`. */
export async function findAdminRoute(
  arrived: Arrived,
  services: DispatchServices,
): Promise<AdminRoute | undefined> {
  const { key, query, trace } = arrived;
  const credential = /^AWS4-HMAC-SHA256 .*?Credential=[^/]*\/\d+\/([^/]*)\//;
  const region = credential.exec(arrived.head.headers.get('authorization') ?? '')?.[1];
  if (region === undefined || (region !== '' && (await ownsMinioBucket(arrived, services))))
    return undefined;
  const [, version = '', ...rest] = key.split('/');
  const path = rest.join('/');
  const operation = operationAt(version, `${arrived.head.method} ${path}`);
  const [resourceType, parameter = ''] = operation.changes ?? [];
  trace.operation = operation.name;
  if (resourceType === undefined) trace.isUnchanged = true;
  else {
    trace.resource = { resourceType, resourceName: query.get(parameter) };
    if (query.has('status')) trace.details = { status: query.get('status') ?? '' };
  }
  return {
    name: operation.name,
    run: (request) => run(operation, request, services),
    // MinIO's Go client signs for no region, and leaves repeated parameters unsorted.
    head: { ...arrived.head, keepsValueOrder: region === '' },
    proving: { ...services.proving, region: '' },
    refuse: (error, RequestId) => {
      const { code: Code, status, message: Message } = renderedAdminError(error);
      trace.details = { ...trace.details, error: Code };
      return jsonReply(
        status,
        JSON.stringify({ Code, Message, Resource: `/minio/${key}`, RequestId }),
      );
    },
  };
}

/** Only the caller's own bucket counts, so that no project can intercept another's calls. */
async function ownsMinioBucket({ head, query }: Arrived, { objects, proving }: DispatchServices) {
  try {
    const { caller } = await authenticate(head, query, { ...proving, region: '' });
    return caller !== undefined && Boolean(await objects.containers.open(caller.account, 'minio'));
  } catch (error) {
    // A refused signature is refused again, in the admin API's format.
    if (isFailure(error) && ['missing', 'denied', 'invalid'].includes(error.kind)) return false;
    throw error;
  }
}

/** An operation that only fails, with an explanation. */
interface Unserved {
  readonly name: string;
  readonly changes?: undefined;
  readonly failure: AdminFailure;
}

function operationAt(version: string, route: string): AdminOperation | Unserved {
  const served = Object.hasOwn(adminOperations, route) ? adminOperations[route] : undefined;
  if (version === 'v3' && served !== undefined) return served;
  // Clients of version 4 answer this status by falling back to version 3.
  const failure =
    version === 'v3'
      ? new AdminFailure(
          'NotImplemented',
          `MinIO's admin call ${route.slice(0, 100)} is not implemented. Pileus serves \`mc admin user\`, \`group\`, \`policy\`, \`accesskey\`, \`config\` for targets, and \`info\`, and \`mc quota\`; for the rest, see \`pileus --help\`.`,
        )
      : new AdminFailure('XMinioAdminVersionMismatch', 'Use version v3 of the admin API.');
  return { name: 'MinioAdmin', failure };
}

const jsonReply = (status: number, body: string): S3Reply => ({
  status,
  headers: { 'content-type': 'application/json' },
  body,
});

async function run(
  operation: AdminOperation | Unserved,
  request: S3Request,
  services: DispatchServices,
) {
  const { caller, head } = request;
  const { accounts, proving, random } = services;
  if (caller === undefined || accounts === undefined) throw accessDenied();
  if ('failure' in operation) throw operation.failure;
  const { encrypts, changes, status = 200 } = operation;
  // The secret is read first, because the operation may change the caller's own key.
  const { secret } = await findKey(
    caller.accessKey,
    head.headers.get('x-amz-security-token'),
    proving,
  );
  let algorithm: Algorithm | undefined;
  const read = async () => {
    const body = await readDocument(request, bodyBytesMax);
    const isEncrypted = encrypts === 'request' || encrypts === 'both';
    if (isEncrypted) algorithm = replyAlgorithmOf(body);
    return textOf(
      isEncrypted ? await decryptBody(body, secret) : body,
      'The body',
      'InvalidRequest',
    );
  };
  let reading: Promise<string> | undefined;
  const text = () => (reading ??= read());
  const declared = new DeclaredNames(operation.name, Object.keys(operation.parameters));
  const query = new DeclaredInputs(request.query, declared);
  const input: AdminInput = {
    ...{ services, accounts, caller, account: caller.account, text },
    nowMs: request.nowMs,
    host: head.headers.get('host'),
    parameter: (name) => query.get(name) ?? '',
    values: (name) => (query.has(name) ? new URLSearchParams(head.query).getAll(name) : []),
    json: async (schema) => parseJson(schema, await text()),
    audit: (resourceName, details = {}) => {
      const { trace } = request;
      trace.resource = { resourceType: changes?.[0] ?? '', resourceName };
      const given = Object.entries(details).flatMap(([name, value]) =>
        value ? [[name, value]] : [],
      );
      trace.details = { ...trace.details, ...Object.fromEntries(given) };
    },
  };
  const call: AdminCall = {
    ...input,
    grounds: await authorizeCall(request, operation, input),
    bucket: async () => {
      const bucket = await findBucket({ request, services }, input.parameter('bucket'), undefined);
      if (bucket.account !== caller.account) throw accessDenied();
      return bucket;
    },
  };
  const isIamChange = changes !== undefined && !['bucket', 'target'].includes(changes[0]);
  const answer = async (): Promise<string | undefined> => {
    const result = await operation.run(call);
    return operation.isText ? String(result) : JSON.stringify(result);
  };
  const cost = { workBytes: listingBytes(), bytesOf: heldBytesOf };
  const json = await (head.method === 'GET' ? buildAnswer(answer, cost) : answer()).catch(
    async (error: unknown) => {
      // An operation of several steps may have changed something before it failed.
      if (isIamChange) await accounts.changed(caller.account);
      throw error;
    },
  );
  if (isIamChange) {
    await accounts.noteNumber(caller.account);
    await accounts.changed(caller.account);
  }
  if (json === undefined) return emptyReply(status, operation.headers);
  if (encrypts !== 'response' && encrypts !== 'both') return jsonReply(200, json);
  const body = await encryptBody(Buffer.from(json), secret, random, algorithm);
  return { status: 200, headers: { 'content-type': 'application/octet-stream' }, body };
}

function parseJson<Schema extends TSchema>(schema: Schema, text: string): Static<Schema> {
  const refusal = (why: string) =>
    new AdminFailure('XMinioAdminConfigBadJSON', `The body of the request is invalid: ${why}`);
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    // The parser's message would quote the text, which may hold a secret.
    throw refusal('it is not JSON');
  }
  if (Value.Check(schema, value)) return value;
  const [first] = Value.Errors(schema, value);
  throw refusal(`${first?.instancePath} ${first?.message}`);
}
