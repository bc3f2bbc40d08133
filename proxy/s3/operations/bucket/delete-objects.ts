/** DeleteObjects: up to 1,000 at once, each with its own outcome. */

import { compareUtf8, inParallel, isFailure, Pacer } from '#common';
import type { DeleteOutcome, WriteConditions } from '#objects';
import { costs } from '../../../admission/costs.ts';
import { readDocument } from '../../body/read-document.ts';
import type { Operation, S3Services } from '../../context.ts';
import type { AuthorizedKey, KeyOpener } from '../../dispatch/targets.ts';
import { storedEtag } from '../../reply/manifest-etag.ts';
import { renderedError } from '../../reply/render-error.ts';
import { xmlReply } from '../../reply/reply.ts';
import { S3Failure } from '../../reply/s3-failure.ts';
import { keyBytesMax } from '../../request/address.ts';
import { bareEtag, parseSeconds } from '../../request/conditions.ts';
import { xmlSchemas } from '../../xml/documents.ts';
import { parseXml, type XmlNode } from '../../xml/parse.ts';
import { isTrue, malformedXml } from '../../xml/schema.ts';
import { element, optionalElement, s3Document, wrap } from '../../xml/write.ts';
import { removeObject } from '../object/delete-object.ts';

const keysMax = 1000;
/** XML escapes a byte of a key with up to six, as in `&quot;`. The rest is for the other fields. */
const entryBytesMax = 6 * keyBytesMax + 512;

interface Victim {
  readonly key: string;
  readonly versionId: string | undefined;
  readonly conditions: WriteConditions | undefined;
}

type Outcome = { readonly done: DeleteOutcome } | { readonly thrown: unknown };

export const deleteObjects: Operation<KeyOpener> = async (request, services, open) => {
  const bytesMax = Math.max(services.settings.documentBytesMax, keysMax * entryBytesMax);
  const document = await readDocument(request, bytesMax);
  if (document.length === 0) throw new S3Failure('MissingRequestBodyError');
  const root = parseXml(document, xmlSchemas.deleteObjects);
  const quiet = isTrue(root.childText('Quiet'));
  const nodes = root.children('Object');
  if (nodes.length > keysMax) throw malformedXml(`a request can delete at most ${keysMax} objects`);
  const victims = nodes.map(parseVictim);
  const deletions: Deletion[] = [];
  const pacer = new Pacer(services.clock);
  for (const victim of victims) {
    await pacer.pause();
    deletions.push(deletionOf(victim, open));
  }
  // An anonymous caller who may delete nothing gets one error instead of one per key.
  if (request.caller === undefined && deletions.every((deletion) => 'thrown' in deletion))
    throw new S3Failure('AccessDenied');
  const outcomes: Outcome[] = new Array(victims.length);
  const { deletesInFlightMax } = services.settings;
  // Neighboring keys share their scans of the version table.
  const keyAt = (at: number) => victims[at]?.key ?? '';
  const byKey = [...deletions.entries()].sort(([a], [b]) => compareUtf8(keyAt(a), keyAt(b)));
  await inParallel(byKey, deletesInFlightMax, async ([at, deletion]) => {
    outcomes[at] =
      'thrown' in deletion
        ? deletion
        : await request.turn.part(costs.write, () => deleteOne(deletion, services));
  });
  const shown = victims.map((victim, at) => {
    const outcome = outcomes[at];
    return outcome === undefined ? '' : render(victim, outcome, quiet);
  });
  return xmlReply(200, s3Document('DeleteResult', shown.join('')));
};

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

type Deletion = (AuthorizedKey & Victim) | { readonly thrown: unknown };

function deletionOf(victim: Victim, open: KeyOpener): Deletion {
  try {
    if (Buffer.byteLength(victim.key) > keyBytesMax) throw new S3Failure('KeyTooLongError');
    return { ...victim, ...open(victim.key, victim.versionId) };
  } catch (thrown) {
    if (!isFailure(thrown) || thrown.kind === 'bug') throw thrown;
    return { thrown };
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
    return { thrown };
  }
}

function render(victim: Victim, outcome: Outcome, quiet: boolean): string {
  const named = element('Key', victim.key) + optionalElement('VersionId', victim.versionId);
  if ('thrown' in outcome) {
    const { code, message } = renderedError(outcome.thrown);
    return wrap('Error', named + element('Code', code) + element('Message', message));
  }
  if (quiet) return '';
  const { deleteMarker, versionId } = outcome.done;
  const marker =
    deleteMarker === true
      ? element('DeleteMarker', true) + optionalElement('DeleteMarkerVersionId', versionId)
      : '';
  return wrap('Deleted', named + marker);
}
