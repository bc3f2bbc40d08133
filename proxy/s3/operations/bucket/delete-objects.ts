/** DeleteObjects: up to 1,000 at once, each with its own outcome. */

import { compareUtf8, inParallel, isFailure, Pacer } from '#common';
import type { DeleteOutcome, WriteConditions } from '#objects';
import { renderListing } from '../../../render-listing.ts';
import { readDocument } from '../../body/read-document.ts';
import type { Operation, S3Services } from '../../context.ts';
import type { AuthorizedKey, KeyOpener } from '../../dispatch/targets.ts';
import { keepingAlive } from '../../reply/keep-alive.ts';
import { storedEtag } from '../../reply/manifest-etag.ts';
import { renderedError } from '../../reply/render-error.ts';
import { xmlReply } from '../../reply/reply.ts';
import { S3Failure } from '../../reply/s3-failure.ts';
import { keyBytesMax } from '../../request/address.ts';
import { bareEtag, parseSeconds } from '../../request/conditions.ts';
import type { S3Reply, S3Request } from '../../request/request.ts';
import { xmlSchemas } from '../../xml/documents.ts';
import { parseXml, type XmlNode } from '../../xml/parse.ts';
import { isTrue, malformedXml } from '../../xml/schema.ts';
import { element, errorElements, optionalElement, s3Frame, wrap } from '../../xml/write.ts';
import { removeObject } from '../object/delete-object.ts';

const keysMax = 1000;
/** XML escapes a byte of a key with up to six, as in `&quot;`. The rest is for the other fields. */
const entryBytesMax = 6 * keyBytesMax + 512;
const echoedLengthMax = keyBytesMax + 256;

interface Victim {
  readonly key: string;
  readonly versionId: string | undefined;
  readonly conditions: WriteConditions | undefined;
}

interface Bulk {
  readonly victims: readonly Victim[];
  readonly quiet: boolean;
}

interface Failed {
  /** The error is kept in rendered form, because an exception holds its stack. */
  readonly error: { readonly code: string; readonly message: string };
}

type Outcome = { readonly done: DeleteOutcome } | Failed;

function failed(thrown: unknown): Failed {
  const { code, message } = renderedError(thrown);
  return { error: { code, message } };
}

export const deleteObjects: Operation<KeyOpener> = async (request, services, open) => {
  const bulk = await readBulk(request, services);
  // An anonymous caller who may delete nothing gets one error instead of one per key.
  if (request.caller === undefined && !(await mayDeleteAny(bulk, services, open)))
    throw new S3Failure('AccessDenied');
  const deleting = deleteAll(request, services, { ...bulk, open });
  return await keepingAlive(request, services, 'no error document', deleting);
};

async function readBulk(request: S3Request, { settings }: S3Services): Promise<Bulk> {
  const bytesMax = Math.max(settings.documentBytesMax, keysMax * entryBytesMax);
  const document = await readDocument(request, bytesMax);
  if (document.length === 0) throw new S3Failure('MissingRequestBodyError');
  const root = parseXml(document, xmlSchemas.deleteObjects);
  const nodes = root.children('Object');
  if (nodes.length > keysMax) throw malformedXml(`a request can delete at most ${keysMax} objects`);
  return { victims: nodes.map(parseVictim), quiet: isTrue(root.childText('Quiet')) };
}

async function mayDeleteAny({ victims }: Bulk, { clock }: S3Services, open: KeyOpener) {
  const pacer = new Pacer(clock);
  for (const victim of victims) {
    await pacer.pause();
    if (!('error' in deletionOf(victim, open))) return true;
  }
  return false;
}

/** Each key is authorized when its part starts, since an authorized key takes far more memory. */
async function deleteAll(
  { ticket }: S3Request,
  services: S3Services,
  { victims, quiet, open }: Bulk & { readonly open: KeyOpener },
): Promise<S3Reply> {
  const { clock, settings } = services;
  const outcomes = new Map<Victim, Outcome>();
  const pacer = new Pacer(clock);
  // Neighboring keys share their scans of the version table.
  const byKey = victims.toSorted((a, b) => compareUtf8(a.key, b.key));
  await inParallel(byKey, settings.deletesInFlightMax, async (victim) => {
    await pacer.pause();
    const deletion = deletionOf(victim, open);
    outcomes.set(
      victim,
      'error' in deletion ? deletion : await ticket.part(() => deleteOne(deletion, services)),
    );
  });
  const shown = (victim: Victim) => {
    const outcome = outcomes.get(victim);
    return outcome === undefined ? '' : render(victim, outcome, quiet);
  };
  return xmlReply(200, await renderListing(clock, victims, shown, s3Frame('DeleteResult', '')));
}

function parseVictim(node: XmlNode): Victim {
  const key = node.childText('Key') ?? '';
  if (key === '') throw new S3Failure('UserKeyMustBeSpecified');
  const etag = node.childText('ETag');
  const modified = node.childText('LastModifiedTime');
  const size = node.childText('Size');
  if (size !== undefined && !/^\d{1,15}$/.test(size.trim()))
    throw malformedXml('Size must be an integer');
  const modifiedAtS = modified === undefined ? undefined : parseSeconds(modified.trim());
  if (modified !== undefined && modifiedAtS === undefined)
    throw malformedXml('LastModifiedTime must be a date');
  const conditions: WriteConditions = {
    ...(etag === undefined ? {} : { ifMatch: [storedEtag(bareEtag(etag))] }),
    ...(size === undefined ? {} : { ifSize: Number(size) }),
    ...(modifiedAtS === undefined ? {} : { ifModifiedAtS: modifiedAtS }),
  };
  const versionId = node.childText('VersionId');
  return {
    key,
    versionId: versionId === '' ? undefined : versionId,
    conditions: Object.keys(conditions).length === 0 ? undefined : conditions,
  };
}

type Deletion = (AuthorizedKey & Victim) | Failed;

function deletionOf(victim: Victim, open: KeyOpener): Deletion {
  try {
    if (Buffer.byteLength(victim.key) > keyBytesMax) throw new S3Failure('KeyTooLongError');
    return { ...victim, ...open(victim.key, victim.versionId) };
  } catch (thrown) {
    if (!isFailure(thrown) || thrown.kind === 'bug') throw thrown;
    return failed(thrown);
  }
}

async function deleteOne(deletion: AuthorizedKey & Victim, services: S3Services): Promise<Outcome> {
  const { request, container, key, versionId, conditions } = deletion;
  const options = {
    ...(versionId === undefined ? {} : { versionId }),
    ...(conditions === undefined ? {} : { conditions }),
  };
  try {
    return { done: await removeObject(request, services, { container, name: key }, options) };
  } catch (thrown) {
    return failed(thrown);
  }
}

function render(victim: Victim, outcome: Outcome, quiet: boolean): string {
  // Escaping can make an overlong value six times as large as the request.
  const named =
    element('Key', victim.key.slice(0, echoedLengthMax)) +
    optionalElement('VersionId', victim.versionId?.slice(0, echoedLengthMax));
  if ('error' in outcome) {
    const { code, message } = outcome.error;
    return wrap('Error', named + errorElements(code, message));
  }
  if (quiet) return '';
  const { deleteMarker, versionId } = outcome.done;
  const marker =
    deleteMarker === true
      ? element('DeleteMarker', true) + optionalElement('DeleteMarkerVersionId', versionId)
      : '';
  return wrap('Deleted', named + marker);
}
