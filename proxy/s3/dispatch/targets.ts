/**
 * Targets for buckets and projects. Where a request reaches more than its path names, the handler
 * gets a function that authorizes each further resource.
 */

import { isFailure } from '#common';
import {
  type Container,
  type CreateContainer,
  newBucketFields,
  type ObjectInfo,
  privateObjects,
  type StoredObject,
} from '#objects';
import { loadAccountState } from '../../access/account-state.ts';
import type { Action } from '../../access/action-table.ts';
import { isAccountDisabled } from '../../access/caller.ts';
import { rightsOf, withStatements } from '../access/bucket-rights.ts';
import type { Statement } from '../access/policy-types.ts';
import { s3Principal } from '../access/s3-principal.ts';
import { readDocument } from '../body/read-document.ts';
import { documentOf } from '../config/bucket-document.ts';
import type { Configured } from '../config/configured.ts';
import { type Website, websiteDocument } from '../config/website.ts';
import { checkMayReport } from '../inventory/report.ts';
import { checkRuleRights } from '../replication/author-rights.ts';
import { renderedError } from '../reply/render-error.ts';
import { S3Failure } from '../reply/s3-failure.ts';
import { isBucketName } from '../request/bucket-name.ts';
import type { Caller, S3Request } from '../request/request.ts';
import { xmlSchemas } from '../xml/documents.ts';
import { parseXml, type XmlNode } from '../xml/parse.ts';
import { type Authorizer, lacksAction, type Target } from './authorizer.ts';
import { openContent } from './find-object.ts';

/** The bucket, for an action on it or on the request's key. */
export const onBucket: Target<Container> = async (authorizer) => {
  const found = authorizer.findBucket();
  const container = found instanceof Promise ? await found : found;
  authorizer.authorize(container);
  return container;
};

export interface Listed {
  readonly container: Container;
  may(action: Action, key: string, info: ObjectInfo): boolean;
}

export const onListing: Target<Listed> = async (authorizer) => {
  const container = await onBucket(authorizer);
  const { permit, request } = authorizer;
  // A budget for policies belongs to a request's head, and each object gets its own budget.
  const may: Listed['may'] = (action, key, info) =>
    permit.with({ key, head: { ...request.head } }).maySee(action, container, { key, info });
  return { container, may };
};

export const onConfiguration: Target<Configured> = async (authorizer) => {
  const source = await onBucket(authorizer);
  const { permit, services } = authorizer;
  const open = (name: string) => services.objects.containers.open(source.account, name);
  return {
    container: source,
    delegate: async (right, name) =>
      permit.delegate({ ...right, bucket: name === undefined ? source : await open(name) }),
    delegateInventory: async (inventory) =>
      checkMayReport(permit, { source, inventory }, await open(inventory.bucket)),
    delegateReplication: (rule) => checkRuleRights(permit, services.objects, { source, rule }),
  };
};

/** One key of a bulk request, authorized as a request of its own. */
export interface AuthorizedKey {
  readonly request: S3Request;
  readonly container: Container;
}

export type KeyOpener = (key: string, versionId: string | undefined) => AuthorizedKey;

export const onEachKey: Target<KeyOpener> = async (authorizer) => {
  const container = await authorizer.findBucket();
  if (authorizer.request.caller === undefined) refuseWithoutGrant(authorizer, container);
  return (key, versionId) => {
    const query = new Map(versionId === undefined ? [] : [['versionId', versionId]]);
    const part = authorizer.part({ key, query });
    part.authorize(container);
    return { request: part.view(), container };
  };
};

/** Spares reading the keys if nothing could let an anonymous caller delete any of them. */
function refuseWithoutGrant({ permit }: Authorizer, container: Container): void {
  if (rightsOf(container).policy.some(mayLetAnyoneWrite)) return;
  // A Deny may concern only some keys.
  const byAcl = withStatements(container, () => false);
  const actions = ['s3:DeleteObject', 's3:DeleteObjectVersion'] as const;
  if (!actions.some((action) => permit.may(action, byAcl, { key: '', isPrefix: true })))
    throw new S3Failure('AccessDenied');
}

const mayLetAnyoneWrite = ({ allows, principals, actions, notActions }: Statement): boolean =>
  allows &&
  (principals?.everyone === true || principals?.inverted === true) &&
  (notActions || actions.some((action) => !/^s3:(get|list)/i.test(action)));

export interface Archive {
  /** For staging the archive. */
  readonly container: Container;
  /** `headers` makes the member's headers from the archive's. */
  openMember(key: string, headers: (sent: Headers) => Headers): Promise<AuthorizedKey>;
}

type Headers = ReadonlyMap<string, string>;

/** `prefixOf` is where the members go. The caller must be allowed to write there, or to the key. */
export function onArchive(prefixOf: (request: S3Request) => string): Target<Archive> {
  return async (authorizer) => {
    const { request, permit } = authorizer;
    const container = await authorizer.findBucket();
    const keys = [request.key, prefixOf(request)];
    if (!keys.some((key) => permit.may('s3:PutObject', container, { key })))
      throw new S3Failure('AccessDenied');
    const openMember: Archive['openMember'] = async (key, headers) => {
      const head = { ...request.head, headers: headers(request.head.headers) };
      const part = authorizer.part({ key, head, payload: { kind: 'unsigned' } });
      return { container: await onBucket(part), request: part.view() };
    };
    return { container, openMember };
  };
}

export interface Project {
  readonly caller: Caller;
  /** Undefined if the caller may list all buckets. */
  readonly isVisible: ((bucket: string) => boolean) | undefined;
}

const usingActions = ['s3:ListBucket', 's3:GetBucketLocation'] as const;
/** For policies with conditions on `s3:prefix` or `s3:delimiter`. */
const topLevel = new Map([
  ['prefix', ''],
  ['delimiter', '/'],
]);

/** As in MinIO, a key without `s3:ListAllMyBuckets` sees the buckets that its policies name. */
export const onProject: Target<Project> = async (authorizer) => {
  const { permit } = authorizer;
  const caller = signedCaller(authorizer);
  if (permit.may('s3:ListAllMyBuckets', undefined)) return { caller, isVisible: undefined };
  if (permit.isDenied('s3:ListAllMyBuckets', undefined)) throw new S3Failure('AccessDenied');
  const isVisible = (bucket: string) => {
    const asked = permit.with({ bucket, query: topLevel, head: { ...authorizer.request.head } });
    return usingActions.some((action) => asked.maySee(action, undefined));
  };
  return { caller, isVisible };
};

export interface NewBucket {
  readonly account: string;
  readonly configuration: XmlNode | undefined;
  /** Fails `container-exists` or `container-name-taken`. */
  create(settings: Pick<CreateContainer, 'system' | 'policy'>): Promise<void>;
  /** The project's existing bucket of this name. */
  reopen(): Promise<{ readonly container: Container; readonly mayChangeAcl: () => boolean }>;
}

export const onNewBucket: Target<NewBucket> = async (authorizer) => {
  const { request, permit } = authorizer;
  const { objects, settings } = authorizer.services;
  const { account } = signedCaller(authorizer);
  const name = request.bucket;
  if (!isBucketName(name))
    throw new S3Failure('InvalidBucketName', { details: { BucketName: name } });
  if (!permit.maySee('s3:CreateBucket', undefined)) await tellUploader(authorizer, account);
  authorizer.authorize(undefined);
  const document = await readDocument(request, settings.documentBytesMax);
  const configuration =
    document.length === 0 ? undefined : parseXml(document, xmlSchemas.createBucket);
  const isTagged = configuration?.child('Tags')?.children('Tag')[0] !== undefined;
  if (isTagged && !permit.may('s3:TagResource', undefined))
    throw lacksAction('The element Tags', 's3:TagResource');
  return {
    account,
    configuration,
    create: async (chosen) => {
      await objects.containers.create({
        ...chosen,
        system: { ...privateObjects, ...newBucketFields(settings), ...chosen.system },
        account,
        name,
        globalName: true,
        exclusive: true,
      });
    },
    reopen: async () => {
      objects.containers.forget(account, name);
      const container = await objects.containers.open(account, name);
      return { container, mayChangeAcl: () => permit.may('s3:PutBucketAcl', container) };
    },
  };
};

/** Clients such as rclone create the bucket before an upload, and accept only that it exists. */
async function tellUploader(
  { request, permit, services }: Authorizer,
  account: string,
): Promise<void> {
  const { bucket: BucketName } = request;
  const container = await services.objects.containers
    .resolve(BucketName, account)
    .catch((error) => {
      if (!isFailure(error, 'missing')) throw error;
    });
  if (container === undefined || !permit.maySee('s3:PutObject', container, { key: '' })) return;
  const code = container.account === account ? 'BucketAlreadyOwnedByYou' : 'BucketAlreadyExists';
  throw new S3Failure(code, { details: { BucketName } });
}

export interface Site {
  /** The site's project is disabled or deleted, which ends the site's redirects too. */
  readonly isDisabled: boolean;
  /** Undefined if the bucket has no website configuration. */
  readonly website: Website | undefined;
  open(key: string): Promise<{ readonly container: Container; readonly object: StoredObject }>;
}

/** Undefined if there is no such bucket. Redirects are public, and each page is authorized. */
export const onSite: Target<Site | undefined> = async (authorizer) => {
  let container: Container;
  try {
    container = await authorizer.services.objects.containers.resolve(
      authorizer.request.bucket,
      undefined,
    );
  } catch (error) {
    if (isFailure(error, 'missing') || isFailure(error, 'invalid')) return undefined;
    throw error;
  }
  authorizer.request.trace.container = container;
  const { caller } = s3Principal(authorizer.request);
  await loadAccountState(caller, container.account, authorizer.services);
  const current = { container, versionId: undefined, customerKey: undefined };
  return {
    isDisabled: isAccountDisabled(caller, container.account),
    website: documentOf(websiteDocument, container),
    open: (key) => {
      const page = authorizer.part({ key });
      // Visitors may not list the bucket, but are told that a page they could read is missing.
      return openContent(page, { ...current, key }).catch((error: unknown) => {
        const isHidden = error instanceof S3Failure && renderedError(error).status === 403;
        if (!isHidden || !page.permit.maySee('s3:GetObject', container, { key })) throw error;
        throw new S3Failure('NoSuchKey', { details: { Key: key } });
      });
    },
  };
};

function signedCaller({ request }: Authorizer): Caller {
  if (request.caller === undefined) throw new S3Failure('AccessDenied');
  return request.caller;
}
