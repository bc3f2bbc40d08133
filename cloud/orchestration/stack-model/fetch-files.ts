/** Fetches the templates and files that a request names by URL or container. */

import { decodeText, isFailure, messageOf } from '#common';
import { sourceOfBody } from '#core/api';
import { callerOf, type Request } from '../caller.ts';
import type { StackCore, TemplateReader, TemplateStore } from '../core.ts';
import { badRequest } from '../failures.ts';
import { compute } from '../jobs/compute.ts';
import { exactNumbersJob } from '../jobs/prepare.ts';
import { mayHaveNumeral } from '../template/json.ts';
import { templateCharactersMax } from '../template/template.ts';
import { projectOf } from './find.ts';
import { refuseMistypedFields, type StackRequest } from './request.ts';

/** The same limit as for a request body. */
const filesBytesMax = 2 * 2 ** 20;

/** Adds the fetched template and files to the request. Those that it sends take precedence. */
export async function withFetchedFiles(
  core: StackCore,
  request: Request<StackRequest>,
): Promise<StackRequest> {
  const { templates } = core;
  refuseMistypedFields(request.body);
  const { template_url: url, files_container: container, ...body } = await exactly(core, request);
  const reader = { token: callerOf(request).token, projectId: projectOf(request), client: request };
  const template = url && !body.template ? await templateAt(templates, url, reader) : body.template;
  const sent = { ...body, ...(template === undefined ? {} : { template }) };
  if (!container) return sent;
  const files = await withFetchError(`Files of the container ${container}`, async () =>
    textsOf(await templates.readAll(container, reader, filesBytesMax), sent),
  );
  return { ...sent, files: { ...files, ...body.files } };
}

/** Templates, environments and parameters that are sent as JSON keep their floats. */
async function exactly(core: StackCore, request: Request<StackRequest>): Promise<StackRequest> {
  const { body } = request;
  const source = sourceOfBody(body);
  if (source === undefined || !mayHaveNumeral(source)) return body;
  const stack = { project_id: projectOf(request) };
  return { ...body, ...(await compute({ core, stack }, exactNumbersJob, source)) };
}

export async function templateAt(
  templates: TemplateStore,
  url: string,
  reader: TemplateReader,
): Promise<string> {
  const text = await withFetchError('Could not retrieve template', async () => {
    const bytes = await templates.read(url, reader, templateCharactersMax);
    return bytes && decodeText(bytes, url);
  });
  if (text !== undefined) return text;
  throw badRequest(
    'Could not retrieve template: its host is not allowed. Store it in the object store of this cloud, or have the host added to orchestration.templateHosts',
  );
}

/** A container may hold other objects, so a binary one is refused only if it is referenced. */
function textsOf(
  objects: Readonly<Record<string, Uint8Array>>,
  request: StackRequest,
): Record<string, string> {
  const texts = new Map<string, string>();
  const unreadable = new Map<string, unknown>();
  for (const [name, bytes] of Object.entries(objects)) {
    try {
      texts.set(name, decodeText(bytes, name));
    } catch (error) {
      if (!Object.hasOwn(request.files ?? {}, name)) unreadable.set(name, error);
    }
  }
  const all = unreadable.size === 0 ? '' : [JSON.stringify(request), ...texts.values()].join('\n');
  for (const [name, error] of unreadable) if (all.includes(name)) throw error;
  return Object.fromEntries(texts);
}

async function withFetchError<T>(what: string, read: () => Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (error) {
    if (isFailure(error, 'busy') || isFailure(error, 'unreachable') || !isFailure(error))
      throw error;
    throw badRequest(`${what}: ${messageOf(error)}`);
  }
}
