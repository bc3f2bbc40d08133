/** The IAM and STS query APIs, served at the root path. A form names the action and parameters. */

import { Failure } from '#common';
import { withProjectId } from '../access/account-number.ts';
import { ownerId } from '../access/owner-id.ts';
import { contextOf } from '../access/request-context.ts';
import { readDocument } from '../body/read-document.ts';
import type { Dispatch, S3Services } from '../context.ts';
import { renderedError } from '../reply/render-error.ts';
import { xmlReply } from '../reply/reply.ts';
import { isMethodRefusal, methodNotAllowed } from '../request/misplaced.ts';
import { regionName } from '../request/region.ts';
import type { Caller, S3Reply, S3Request } from '../request/request.ts';
import { element, errorElements, s3Document, wrap } from '../xml/write.ts';
import { type Call, viewOf } from './dispatch/authorizer.ts';
import { iamDeclarations, stsDeclarations } from './dispatch/declarations.ts';
import { runCall } from './dispatch/run-call.ts';
import { IamFailure } from './iam-failure.ts';
import { readForm, refuseRestrictions } from './read-form.ts';
import { assumeRoleWithWebIdentity } from './web-identity.ts';

const formBytesMax = 131_072;

const namespaces = {
  sts: 'https://sts.amazonaws.com/doc/2011-06-15/',
  iam: 'https://iam.amazonaws.com/doc/2010-05-08/',
} as const;

export const queryActions: readonly string[] = Object.keys({
  ...stsDeclarations,
  ...iamDeclarations,
});

export function serviceOfAction(action: string): 'iam' | 'sts' | undefined {
  if (Object.hasOwn(stsDeclarations, action)) return 'sts';
  return Object.hasOwn(iamDeclarations, action) ? 'iam' : undefined;
}

export const queryApi: Dispatch = async (request, services) => {
  const { accounts } = services;
  let namespace: string = namespaces.sts;
  try {
    const body = await readDocument(request, formBytesMax);
    // MinIO's clients put the parameters into the URL.
    const isInUrl = body.length === 0 && request.query.has('Action');
    const document = isInUrl ? Buffer.from(request.head.query, 'latin1') : body;
    request.trace.form = document;
    // A POST without a form was probably meant for a bucket.
    if (document.length === 0) throw methodNotAllowed('POST', 'service', 'GET');
    const form = readForm(document);
    const action = form.get('Action') ?? '';
    const service = serviceOfAction(action);
    if (accounts === undefined || service === undefined)
      throw new IamFailure('InvalidAction', `Could not find operation ${action.slice(0, 100)}`);
    namespace = namespaces[service];
    request.trace.queryAction = action;
    const inner = await run(request, { ...services, accounts }, form);
    const meta = wrap('ResponseMetadata', element('RequestId', request.requestId));
    // Clients expect the result element even if it is empty.
    const result = wrap(`${action}Result`, inner);
    return xmlReply(200, s3Document(`${action}Response`, result + meta, namespace));
  } catch (error) {
    if (!(error instanceof Failure) || isMethodRefusal(error)) throw error;
    return refusal(error, namespace, request.requestId);
  }
};

async function run(
  request: S3Request,
  { accounts, settings, openId, openIdProviders: providers }: S3Services & Pick<Call, 'accounts'>,
  form: URLSearchParams,
): Promise<string> {
  const name = form.get('Action') ?? '';
  const unsigned = { accounts, region: regionName(settings.region), ...queryOf(request, form) };
  if (name === 'AssumeRoleWithWebIdentity') {
    refuseRestrictions(form);
    const audit = (details: Readonly<Record<string, string>>) => {
      request.trace.details = details;
    };
    // The caller is known only once the token is verified.
    const query = { ...unsigned, openId, providers, audit };
    return await assumeRoleWithWebIdentity(viewOf(query, stsDeclarations[name]));
  }
  const call = { ...unsigned, caller: signerOf(request, name) };
  refuseRestrictions(form);
  // Clients send ARNs back with the account number.
  await accounts.noteNumber(call.caller.account);
  return await runCall(name, call, [...form.keys()]);
}

/** A user's own login could create an access key anyway. Other tokens must gain no lasting key. */
const isOwnLogin = ({ identity: { login } }: Caller): boolean =>
  login !== undefined &&
  (login.applicationCredentialId ?? login.trustId ?? login.accessKeyHash) === undefined;

/** A session rests on an access key, so STS takes no token. */
function signerOf({ caller }: S3Request, action: string): Caller {
  const takesToken =
    caller !== undefined && isOwnLogin(caller) && serviceOfAction(action) === 'iam';
  if (caller === undefined || (caller.accessKey === '' && !takesToken))
    throw new IamFailure(
      'AccessDenied',
      'IAM and STS requests must be signed. Use an access key and Signature Version 4.',
    );
  return caller;
}

function queryOf(request: S3Request, form: URLSearchParams): Omit<Call, 'accounts' | 'caller'> {
  const { nowMs, caller = { account: '' } } = request;
  const find = (name: string): string | undefined => {
    const value = form.get(name) || undefined;
    return value !== undefined && name === 'PolicyArn'
      ? withProjectId(value, [ownerId(caller.account)])
      : value;
  };
  const get = (name: string): string => {
    const value = find(name);
    if (value === undefined)
      throw new IamFailure(
        'MissingParameter',
        `The required parameter ${name} is missing. Add it to the request.`,
      );
    return value;
  };
  const ofRequest = contextOf(request, caller, undefined);
  const context = (key: string) => {
    const parameter = sessionKeys.get(key);
    if (parameter !== undefined)
      return find(parameter) === undefined ? undefined : [get(parameter)];
    // The resource may be another project's role.
    return /^(aws|jwt):/.test(key) && key !== 'aws:resourceaccount' ? ofRequest(key) : undefined;
  };
  return { nowMs, context, find, get, trace: request.trace, rules: request.rules };
}

const sessionKeys = new Map([
  ['iam:policyarn', 'PolicyArn'],
  ['sts:externalid', 'ExternalId'],
  ['sts:rolesessionname', 'RoleSessionName'],
]);

/** The IAM and STS names of S3's authentication errors. */
const otherNames: Readonly<Record<string, string>> = {
  InvalidAccessKeyId: 'InvalidClientTokenId',
  InvalidToken: 'InvalidClientTokenId',
};

/** Recognizes IAM and STS requests early, so that all their errors have the right format. */
export function isQueryRequest({ method, url }: { readonly method: string; readonly url: string }) {
  return method === 'POST' && /^\/?(\?|$)/.test(url);
}

export function refuseQuery(error: unknown, requestId: string): S3Reply {
  return refusal(error, namespaces.sts, requestId);
}

function refusal(error: unknown, namespace: string, requestId: string): S3Reply {
  const { code, status, message } =
    error instanceof IamFailure
      ? { code: error.iamCode, status: error.status, message: error.message }
      : renderedQueryError(error);
  const type = status < 500 ? 'Sender' : 'Receiver';
  const inner =
    wrap('Error', element('Type', type) + errorElements(code, message)) +
    element('RequestId', requestId);
  return xmlReply(status, s3Document('ErrorResponse', inner, namespace));
}

function renderedQueryError(error: unknown) {
  const seen = renderedError(error);
  return { ...seen, code: otherNames[seen.code] ?? seen.code };
}
