/** Renames a file or a small folder, with the steps of a task that moves objects (../s3/tasks/). */
import { inParallel } from '#common';
import type { ObjectTask } from '#objects';
import { loadAccountState } from '../access/account-state.ts';
import { s3Principal } from '../s3/access/s3-principal.ts';
import { emptyReply } from '../s3/reply/reply.ts';
import type { S3Address } from '../s3/request/address.ts';
import { authorizeCopy } from '../s3/tasks/authorize-copy.ts';
import { relocateItem } from '../s3/tasks/relocate-item.ts';
import { checkSelection, targetKey } from '../s3/tasks/selection.ts';
import { findInfo, reasons, type TaskPage } from '../s3/tasks/task-page.ts';
import { Acting, type Send } from '../s3/tasks/task-requests.ts';
import { claim, isBegun, release, taken } from './claim.ts';
import { listKeys, prefixOf, stat } from './folders.ts';
import { exists, Refusal, refusalOf, unless } from './refusal.ts';
import type { Call, S3Requests } from './s3-requests.ts';

interface Renaming {
  readonly from: S3Address;
  readonly to: S3Address;
  /** For `posix-rename`: a file replaces another. */
  readonly mayReplace: boolean;
}

const movesInFlightMax = 8;

export async function rename(s3: S3Requests, { from, to, mayReplace }: Renaming): Promise<void> {
  if (from.key === '' || to.key === '')
    throw new Refusal('unsupported', 'Only files and folders inside buckets can be renamed');
  const isFolder = (await stat(s3, from)).size === undefined;
  if (from.bucket === to.bucket && from.key === to.key) return;
  const present = await stat(s3, to).catch(unless('missing', 'denied'));
  if (present && isFolder !== (present.size === undefined)) throw exists();
  const { objects, clock } = s3.parts;
  const { account } = await s3.findCaller();
  const source = await objects.containers.resolve(from.bucket, account);
  const destination = await objects.containers.resolve(to.bucket, account);
  if (source.account !== destination.account)
    throw new Refusal('unsupported', 'The buckets belong to two projects. Copy the file instead');
  const keys = isFolder
    ? { from: prefixOf(from), to: prefixOf(to) }
    : { from: from.key, to: to.key };
  const task: ObjectTask = {
    ...{ version: 1, id: '', action: 'move', state: 'running', account: source.account },
    ...{ bucket: source.name, containerId: source.id, selection: [{ key: keys.from, isFolder }] },
    target: { bucket: destination.name, containerId: destination.id, ...keys },
    ...{ startedUs: clock.latestUs(), asOfUs: Number.POSITIVE_INFINITY, cursor: { at: 0 } },
    ...{ selected: 1, step: 0, batch: [], total: 0, done: 0, left: 0, problems: [] },
  };
  checkSelection(task);
  const replaces = mayReplace && !isFolder && !!(await findInfo(s3.parts, destination, to.key));
  const { clone } = objects.tasks;
  const page = { task, source, destination, objects, replaces, clone, send: senderOf(s3) };
  const others = isFolder ? await keysIn(s3, from) : [from.key];
  // The last object holds the claim, and moves last.
  const last = others.pop() ?? keys.from;
  if (present && !(mayReplace && !isFolder) && !(await isBegun(page, last))) throw exists();
  const info = await findInfo(page, source, last);
  if (info === undefined) throw taken();
  await page.send(
    { operation: 'HeadObject', container: destination, key: targetKey(task, last) },
    async (acting) => authorizeCopy(page, info, acting),
  );
  const { modifiedUs: asOfUs } = await claim(page, last, clock);
  try {
    await inParallel(others, movesInFlightMax, (key) => move(page, key));
    if (!(await move({ ...page, task: { ...task, asOfUs } }, last))) throw taken();
  } catch (error) {
    await release(page, last, clock);
    if (!isFolder) throw error;
    const { status, message } = refusalOf(error);
    throw new Refusal(
      status,
      `The folder may be renamed in part. Correct this, and repeat the rename: ${message}`,
    );
  }
}

/** False if another request has removed the source. */
async function move(page: TaskPage, key: string): Promise<boolean> {
  const outcome = await relocateItem(page, { key });
  if (outcome === 'done' || outcome === 'gone') return outcome === 'done';
  throw new Refusal('failure', reasons[outcome === 'uncounted' ? 'SourceChanged' : outcome]);
}

/** The client waits for the rename, so a folder may have one page of keys. */
async function keysIn(s3: S3Requests, folder: S3Address): Promise<string[]> {
  const { entries, next } = await listKeys(s3, folder.bucket, { prefix: prefixOf(folder) });
  if (next === undefined) return entries.map(({ name }) => name);
  const message = `The folder has more than ${entries.length} objects. Rename it in the dashboard, or with \`pileus bucket rename\``;
  throw new Refusal('unsupported', message);
}

const senderOf =
  (s3: S3Requests): Send =>
  async ({ operation, container, key = '', isGranted = false }, work) => {
    const outcome = Promise.withResolvers<Awaited<ReturnType<typeof work>>>();
    const run: Call['run'] = async (request, services) => {
      request.trace.container = container;
      await loadAccountState(s3Principal(request).caller, container.account, services);
      outcome.resolve(await work(new Acting(request, services, isGranted)));
      return emptyReply(operation === 'DeleteObject' ? 204 : 200);
    };
    await s3.send({ operation, bucket: container.name, key, run });
    return await outcome.promise;
  };
