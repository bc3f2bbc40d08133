/** A rename first writes its target into the source, so that only one rename copies the source. */
import { type Clock, isFailure } from '#common';
import type { ObjectInfo } from '#objects';
import { digest } from '../s3/tasks/copy-mark.ts';
import { findInfo, type TaskPage } from '../s3/tasks/task-page.ts';
import { Refusal } from './refusal.ts';

const field = 'rename-claim';
const claimUs = 600_000_000;

export const taken = (): Refusal =>
  new Refusal('missing', 'Another client is renaming the file or folder, or has removed it');

/** Copies inherit the field, so a claim names its object. */
const wordsOf = ({ source, task }: TaskPage, { name, modifiedUs }: ObjectInfo) =>
  [digest([source.id, name, modifiedUs]), digest(task.target)] as const;

export async function isBegun(page: TaskPage, name: string): Promise<boolean> {
  const info = await findInfo(page, page.source, name);
  return info?.system[field]?.startsWith(wordsOf(page, info).join(' ')) === true;
}

/** Returns the claimed object. A claim of no duration lets other renames begin. */
export function claim(page: TaskPage, name: string, clock: Clock, forUs = claimUs) {
  const change = (info: ObjectInfo) => {
    const [object, target] = wordsOf(page, info);
    const [heldObject, heldTarget, untilUs] = info.system[field]?.split(' ') ?? [];
    const isOthers = heldObject === object && heldTarget !== target;
    if (isOthers && Number(untilUs) > clock.nowUs()) throw taken();
    const value = `${object} ${target} ${forUs && clock.nowUs() + forUs}`;
    return { ...info, system: { ...info.system, [field]: value } };
  };
  const options = { keepModified: true, frees: true };
  return page.objects.objects.update({ container: page.source, name }, change, options);
}

/** If the storage refuses, the claim expires by itself. */
export const release = (page: TaskPage, name: string, clock: Clock) =>
  claim(page, name, clock, 0).catch((error: unknown) => {
    if (!isFailure(error)) throw error;
  });
